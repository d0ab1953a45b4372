import type { HttpFlags, Security } from '../dashboard/remote-settings.ts'

/** The command line of `ternmq mcp`. */
export interface McpSettings {
  readonly namesrv: string
  readonly security: Security
  readonly allowsChanges: boolean
  /** Undefined for standard input and output. */
  readonly http: HttpFlags | undefined
}
