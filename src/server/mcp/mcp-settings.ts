import type { ConnectOptions } from '../../client/index.ts'

/** How this process connects to the cluster, from its environment. */
export type Security = Pick<ConnectOptions, 'accessKey' | 'secretKey' | 'tls'>

/** The command line of `ternmq mcp`. */
export interface McpSettings {
  readonly namesrv: string
  readonly security: Security
  readonly allowsChanges: boolean
}
