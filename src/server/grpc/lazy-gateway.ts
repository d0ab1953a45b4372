import { MqError, messageOf } from '../../base/errors.ts'
import type { Connection, Logger } from '../../base/host.ts'
import type { Broker } from '../../broker/broker.ts'
import type { GrpcGateway } from '../../gateways/grpc/grpc-gateway.ts'
import type { GrpcParts } from '../../gateways/grpc/grpc-parts.ts'
import type { RocketmqGateway } from '../../gateways/rocketmq/rocketmq-gateway.ts'
import type { GrpcPorts } from '../../protocol/peer/grpc-route.ts'
import type { ForwardedCall } from '../../protocol/model/forwarded-call.ts'
import type { SharedParts } from '../system/gateway.ts'

/** The code that is loaded for the first client. */
type GatewayCode = typeof import('../../gateways/grpc/gateway-code.ts')

interface Parts extends SharedParts, Pick<GrpcParts, 'gate'> {
  readonly broker: Broker
  /** Sends and receives the requests between brokers. */
  readonly rocketmq: RocketmqGateway
  /** Returns the ports at which clients reach the broker. */
  readonly ports: () => GrpcPorts | undefined
}

/** Returns the gRPC gateway of a broker, and makes it known to other brokers. */
export function grpcGatewayOf(parts: Parts): LazyGateway {
  const { auth, broker, budget, config, gate, ports, rocketmq, turn } = parts
  const lazy = new LazyGateway(broker.host.log, ({ ClusterRoutes, GrpcGateway }) => {
    const cluster = new ClusterRoutes(broker, rocketmq)
    return new GrpcGateway(broker, {
      turn,
      budget,
      settings: config.values,
      authority: auth.authority,
      cluster,
      gate,
    })
  })
  rocketmq.grpc.ports = ports
  rocketmq.grpc.onCall = (call) => lazy.handleForwarded(call)
  return lazy
}

/** Creates the gateway of a broker when its first client connects. */
export class LazyGateway {
  /** Undefined before the first client, and if there was none before `close` or `abandon`. */
  gateway: GrpcGateway | undefined
  readonly #log: Logger
  readonly #make: (code: GatewayCode) => GrpcGateway
  /** Connections that arrive while the code loads. */
  readonly #waiting: Connection[] = []
  #loading: Promise<void> | undefined
  #isOver = false

  constructor(log: Logger, make: (code: GatewayCode) => GrpcGateway) {
    this.#log = log
    this.#make = make
  }

  get connectionCount(): number {
    return this.#waiting.length + (this.gateway?.connectionCount ?? 0)
  }

  /** See `GrpcGateway.accept`. */
  accept(connection: Connection): void {
    if (this.#isOver) connection.destroy()
    else if (this.gateway) this.gateway.accept(connection)
    else {
      this.#waiting.push(connection)
      this.#loading ??= this.#load()
    }
  }

  /** See `GrpcGateway.handleForwarded`. */
  async handleForwarded(call: ForwardedCall): Promise<Buffer> {
    if (!this.gateway) {
      this.#loading ??= this.#load()
      await this.#loading
    }
    if (this.gateway && !this.#isOver) return this.gateway.handleForwarded(call)
    throw new MqError('busy', 'the gRPC gateway of this broker does not run. Try again')
  }

  /** See `GrpcGateway.drain`. */
  async drain(): Promise<void> {
    if (this.#loading) await this.#loading
    await this.gateway?.drain()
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
      const code = await import('../../gateways/grpc/gateway-code.ts')
      if (!this.#isOver) this.gateway = this.#make(code)
    } catch (error) {
      this.#log.error(
        { error: messageOf(error) },
        'could not load the code for gRPC. The next client causes another attempt',
      )
    }
    this.#loading = undefined
    for (const connection of this.#waiting.splice(0)) {
      if (this.gateway) this.gateway.accept(connection)
      else connection.destroy()
    }
  }
}
