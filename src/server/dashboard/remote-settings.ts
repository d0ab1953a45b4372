// Settings of `ternmq dashboard` and `ternmq mcp`, which run outside the cluster as its clients.
import type { ConnectOptions } from '../../client/index.ts'

/** The credentials and TLS options for connecting to the cluster, from environment variables. */
export type ConnectSecurity = Pick<ConnectOptions, 'accessKey' | 'secretKey' | 'securityToken' | 'tls'>

/** How `ternmq dashboard` or `ternmq mcp` connects to its cluster. */
export interface ClusterSettings {
  readonly namesrv: string
  readonly security: ConnectSecurity
}

/** The unparsed command-line flags for the HTTP listener. */
export interface HttpFlags {
  readonly port: string
  readonly bindAddress?: string
  readonly hosts?: string
  readonly tlsProxies?: string
  readonly tlsServerCertPath?: string
  readonly tlsServerKeyPath?: string
  readonly insecureOpen?: boolean
  /** The idle timeout of login sessions. Only `ternmq dashboard` has sessions. */
  readonly idleMinutes?: string
}

/** The command line of `ternmq dashboard`. */
export interface DashboardSettings extends ClusterSettings {
  readonly isReadOnly: boolean
  /** The path of the file that lists message schemas. Empty if there is none. */
  readonly schemasFile: string
  /** The path of the file with the identity provider for logins. Empty if there is none. */
  readonly identityFile: string
  readonly http: HttpFlags
}
