import type { Connection } from '#ternmq/base/host.ts'
import type { Gateway, GatewayContext } from '#ternmq/modules/contract/gateway.ts'
import { ConnectionServer } from '#ternmq/transport/connection-server.ts'
import { LineConnection, type LineSettings } from './line-connection.ts'

/** Example of a gateway with a small protocol, which runs next to RocketMQ's. */
export class LineGateway implements Gateway {
  readonly #server: ConnectionServer<LineConnection>
  readonly #unlist: () => void

  constructor({ access, broker, budget, turn }: GatewayContext, settings: LineSettings) {
    this.#server = new ConnectionServer({
      ...broker.host,
      budget,
      turn,
      idleMsMax: 600_000,
      onClosed: ({ id }) => broker.lifecycle.connectionClosed(id),
      serve: (link) => new LineConnection({ access, broker, settings }, link),
    })
    this.#server.startIdleChecks()
    this.#unlist = broker.clients.addListSource(() =>
      [...this.#server.connections.values()].flatMap(({ producer }) => producer ?? []),
    )
  }

  get connectionCount(): number {
    return this.#server.connections.size
  }

  accept(connection: Connection): void {
    this.#server.accept(connection)
  }

  drain(): Promise<void> {
    this.#unlist()
    return this.#server.close()
  }

  abort(): void {
    for (const connection of this.#server.connections.values()) connection.destroy()
    void this.drain()
  }
}
