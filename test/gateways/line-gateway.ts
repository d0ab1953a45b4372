import type { Connection } from '#ternmq/base/host.ts'
import type { Gateway, GatewayContext } from '#ternmq/gateways/contract/gateway.ts'
import { ConnectionServer } from '#ternmq/transport/connection-server.ts'
import { LineConnection } from './line-connection.ts'

/** Example of a gateway with a small protocol, which runs next to RocketMQ's. */
export class LineGateway implements Gateway {
  readonly #server: ConnectionServer<LineConnection>

  constructor({ access, broker, budget, turn }: GatewayContext) {
    this.#server = new ConnectionServer({
      ...broker.host,
      budget,
      turn,
      idleMsMax: 600_000,
      onClosed: ({ id }) => broker.connectionClosed(id),
      serve: (link) => new LineConnection({ access, broker }, link),
    })
    this.#server.watch()
  }

  get connectionCount(): number {
    return this.#server.connections.size
  }

  accept(connection: Connection): void {
    this.#server.accept(connection)
  }

  drain(): Promise<void> {
    return this.#server.close()
  }

  abort(): void {
    for (const connection of this.#server.connections.values()) connection.destroy()
    void this.drain()
  }
}
