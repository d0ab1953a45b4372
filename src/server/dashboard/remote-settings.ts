// Settings of the commands that serve a cluster without being a part of it: `ternmq dashboard` and `ternmq mcp`.
import type { ConnectOptions } from '../../client/index.ts'

/** How this process connects to the cluster, from its environment. */
export type Security = Pick<ConnectOptions, 'accessKey' | 'secretKey' | 'tls'>

/** The cluster that a command serves. */
export interface ClusterSettings {
  readonly namesrv: string
  readonly security: Security
}

/** The flags for HTTP, as they were typed. */
export interface HttpFlags {
  readonly port: string
  readonly bindAddress?: string
  readonly hosts?: string
  readonly tlsProxies?: string
  readonly tlsServerCertPath?: string
  readonly tlsServerKeyPath?: string
  readonly insecureOpen?: boolean
  /** Only `ternmq dashboard` has sessions. */
  readonly idleMinutes?: string
}

/** The command line of `ternmq dashboard`. */
export interface DashboardSettings extends ClusterSettings {
  readonly isReadOnly: boolean
  /** Empty if there is none. */
  readonly schemasFile: string
  readonly http: HttpFlags
}
