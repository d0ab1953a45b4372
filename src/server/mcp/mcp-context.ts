import type { ToolServer } from '../../mcp/tool-server.ts'
import type { RemoteProcess } from '../dashboard/remote-process.ts'

/** The context that the MCP server's HTTP and stdio transports share. */
export interface McpContext extends Omit<RemoteProcess, 'access'> {
  readonly tools: ToolServer
}
