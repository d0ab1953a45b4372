import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'

/** The dashboard at the HTTP port. */
export interface ServedDashboard {
  respond(request: IncomingMessage, response: ServerResponse): Promise<void>
  /** Whether a verb runs for this connection. */
  isBusy(socket: Socket): boolean
  close(): void
}
