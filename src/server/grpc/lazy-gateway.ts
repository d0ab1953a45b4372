import { messageOf } from '../../base/errors.ts'
import type { Connection, Logger } from '../../base/host.ts'
import type { GrpcGateway } from '../../gateways/grpc/grpc-gateway.ts'
import type { GrpcParts } from '../../gateways/grpc/grpc-parts.ts'
import type { SharedParts } from '../system/gateway.ts'

/** The code that is loaded for the first client. */
export type GatewayCode = typeof import('./gateway-code.ts')

/** The parts of a gateway that all brokers of a process have in common. */
export function sharedGrpcParts({
  auth,
  budget,
  config,
  turn,
}: SharedParts): Omit<GrpcParts, 'cluster' | 'gate'> {
  return { turn, budget, settings: config.values, authority: auth.authority }
}

/** Creates the gateway of a broker when its first client connects. */
export class LazyGateway {
  /** Undefined before the first client, and if there was none before `close` or `abandon`. */
  gateway: GrpcGateway | undefined
  readonly #log: Logger
  readonly #make: (code: GatewayCode) => GrpcGateway
  /** Connections that arrive while the code loads. */
  readonly #waiting: Connection[] = []
  #isOver = false

  constructor(log: Logger, make: (code: GatewayCode) => GrpcGateway) {
    this.#log = log
    this.#make = make
  }

  /** See `GrpcGateway.accept`. */
  accept(connection: Connection): void {
    if (this.#isOver) connection.destroy()
    else if (this.gateway) this.gateway.accept(connection)
    else if (this.#waiting.push(connection) === 1) void this.#load()
  }

  /** See `GrpcGateway.abandon`. Later connections are closed. */
  abandon(): void {
    this.#isOver = true
    this.gateway?.abandon()
  }

  /** See `GrpcGateway.close`. */
  async close(): Promise<void> {
    this.#isOver = true
    await this.gateway?.close()
  }

  async #load(): Promise<void> {
    try {
      const code = await import('./gateway-code.ts')
      if (!this.#isOver) this.gateway = this.#make(code)
    } catch (error) {
      this.#log.error(
        { error: messageOf(error) },
        'could not load the code for gRPC. The next client causes another attempt',
      )
    }
    for (const connection of this.#waiting.splice(0)) {
      if (this.gateway) this.gateway.accept(connection)
      else connection.destroy()
    }
  }
}
