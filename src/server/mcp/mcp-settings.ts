import type { ClusterSettings, HttpFlags } from '../dashboard/remote-settings.ts'

/** The command line of `ternmq mcp`. */
export interface McpSettings extends ClusterSettings {
  readonly allowsChanges: boolean
  /** The HTTP listener's flags. Undefined if MCP uses standard input and output. */
  readonly http: HttpFlags | undefined
}
