import type { Connection } from '../../../base/host.ts'
import { RateLimitedLog } from '../../../base/rate-limited-log.ts'
import type { Broker } from '../../../broker/broker.ts'
import { ConnectionServer } from '../../../transport/connection-server.ts'
import { Http2Engine } from '../../../transport/http2/http2-engine.ts'
import type { Gateway } from '../../contract/gateway.ts'
import { Header } from './call-headers.ts'
import { ClientSessions } from './clients/client-sessions.ts'
import { Dispatcher } from './dispatcher.ts'
import { type ConnectionOwner, GrpcConnection } from './grpc-connection.ts'
import type { ForwardedCall, GrpcParts } from './grpc-parts.ts'
import { ReceiptCalls } from './receive/receipt-calls.ts'
import { ReceiptRenewal } from './receive/receipt-renewal.ts'
import { ReceiveCalls } from './receive/receive.ts'
import { RouteCalls } from './routes.ts'
import { SendCalls } from './send/send.ts'

/** Serves a broker's RocketMQ 5.x (gRPC) clients. */
export class GrpcGateway implements Gateway {
  readonly #server: ConnectionServer<GrpcConnection>
  readonly #dispatcher: Dispatcher
  readonly #renewal: ReceiptRenewal

  constructor(broker: Broker, given: GrpcParts) {
    const { access, budget, cluster, settings, turn } = given
    const log = new RateLimitedLog(broker.host.log, broker.host.clock)
    const routes = new RouteCalls(broker, cluster)
    const renewal = new ReceiptRenewal(broker, settings)
    const parts = { ...given, broker, log, routes, renewal }
    const receives: ReceiveCalls = new ReceiveCalls({
      ...parts,
      sessionIdOf: (caller) => sessions.idOf(caller),
    })
    const sessions = new ClientSessions({ ...parts, onGroupChanged: (group) => receives.groupChanged(group) })
    const sends = new SendCalls({ ...parts, sessions })
    const dispatcher = new Dispatcher({
      ...parts,
      receives,
      sessions,
      sends,
      receipts: new ReceiptCalls(broker, renewal),
    })
    const owner: ConnectionOwner = {
      access,
      engine: new Http2Engine(broker.host, Object.keys(Header)),
      opened: (connection, stream) => dispatcher.opened(connection, stream),
      countCalls: (count) => dispatcher.countCalls(count),
      endLongStreams: (connection) => {
        sessions.askToReconnect(connection)
        receives.interrupt(connection)
      },
    }
    this.#dispatcher = dispatcher
    this.#renewal = renewal
    this.#server = new ConnectionServer({
      ...{ ...broker.host, turn, budget },
      serve: (link) => new GrpcConnection(link, owner),
      onClosed: (connection) => {
        sessions.connectionClosed(connection)
        broker.host.trimMemory?.()
      },
    })
    this.#server.startIdleChecks()
  }

  /** Number of open connections. */
  get connectionCount(): number {
    return this.#server.connections.size
  }

  /** Whether all calls have their responses, other than long polls and Telemetry. */
  get isIdle(): boolean {
    return [...this.#server.connections.values()].every(({ isIdle }) => isIdle)
  }

  /** Serves a newly accepted connection, if the connection budget has room. */
  accept(connection: Connection): void {
    this.#server.accept(connection)
  }

  /** Handles a call that another broker has authorized and forwarded. Errors are returned in the response. */
  handleForwarded(call: ForwardedCall): Promise<Buffer> {
    return this.#dispatcher.handleForwarded(call)
  }

  /** Asks the clients to reconnect. Messages that an interrupted long poll did not deliver become visible soon. */
  async drain(): Promise<void> {
    await this.#server.close()
    this.#renewal.stop()
  }

  abort(): void {
    for (const connection of this.#server.connections.values()) connection.destroy()
    this.#renewal.stop()
    void this.#server.close()
  }
}
