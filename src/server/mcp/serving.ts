import type { ToolServer } from '../../mcp/tool-server.ts'
import type { RemoteProcess } from '../dashboard/remote-process.ts'

/** What both transports need. */
export interface Serving extends Omit<RemoteProcess, 'access'> {
  readonly tools: ToolServer
}
