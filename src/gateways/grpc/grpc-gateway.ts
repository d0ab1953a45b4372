import type { Connection } from '../../base/host.ts'
import type { Broker } from '../../broker/broker.ts'
import type { ForwardedCall, GrpcParts } from './grpc-parts.ts'

/** Serves the 5.x clients of a broker. Its owner listens, and passes the connections in. */
export class GrpcGateway {
  readonly #connections = new Set<Connection>()

  constructor(_broker: Broker, _parts: GrpcParts) {}

  /** Number of open connections. */
  get connectionCount(): number {
    return this.#connections.size
  }

  /** Whether all calls have their responses, other than long polls and Telemetry. */
  get isIdle(): boolean {
    return true
  }

  /** Serves a connection that has not been started, if the budget admits it. */
  accept(connection: Connection): void {
    connection.destroy()
  }

  /** Handles a call that another broker has checked. Its errors are part of the response. */
  async handleForwarded(call: ForwardedCall): Promise<Buffer> {
    return call.body
  }

  /**
   * Asks the present clients to connect again, ends their long polls, and closes each connection when its
   * calls have their responses. New connections are still served.
   */
  async drain(): Promise<void> {}

  /** Closes all connections at once. No call gets a response any more. */
  abandon(): void {}

  /** Same as `drain`, but for good. */
  async close(): Promise<void> {}
}
