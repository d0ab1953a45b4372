import type { Host } from '../../base/host.ts'
import type { Client } from '../../client/index.ts'
import type { ToolServer } from '../../mcp/tool-server.ts'
import type { ClientUser } from '../dashboard/caller-clients.ts'

/** What both transports need. */
export interface Serving {
  readonly host: Host
  readonly tools: ToolServer
  /** Aborted when the process must end. */
  readonly signal: AbortSignal
  /** Lends a client of a user. */
  use<Result>(user: ClientUser, isChange: boolean, work: (client: Client) => Promise<Result>): Promise<Result>
}
