import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'

/** The dashboard's interface to the HTTP server. */
export interface ServedDashboard {
  respond(request: IncomingMessage, response: ServerResponse): Promise<void>
  /** Whether an admin command is running for this connection. */
  isBusy(socket: Socket): boolean
  close(): void
}
