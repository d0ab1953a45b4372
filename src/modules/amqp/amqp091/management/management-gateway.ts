import { httpParser } from '../../../../base/host/real/http-parser.ts'
import type { Connection } from '../../../../base/host.ts'
import { ConnectionServer } from '../../../../transport/connection-server.ts'
import { HttpConnection, type HttpService } from '../../../../transport/http-connection.ts'
import type { Gateway, GatewayContext } from '../../../contract/gateway.ts'
import type { IgnoredRequestLog } from '../../../contract/ignored.ts'
import type { Management } from '../../../contract/management.ts'
import { dispatch } from './dispatch.ts'

/** Serves the management API until the broker's role changes. */
export class ManagementGateway implements Gateway {
  readonly #server: ConnectionServer<HttpConnection>

  constructor(context: GatewayContext, server: Management, ignored: IgnoredRequestLog) {
    const { broker, budget, turn } = context
    const parts = { ...context, server, ignored, accounts: server.hostAccounts }
    const service: HttpService = {
      parserOf: httpParser,
      respond: (request, connection) => dispatch(parts, request, connection),
    }
    this.#server = new ConnectionServer({
      ...broker.host,
      budget,
      turn,
      serve: (link) => new HttpConnection(link, service),
    })
    this.#server.startIdleChecks()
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
