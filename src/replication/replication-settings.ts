import type { Connection } from '../base/host.ts'

/** Replication settings that both masters and slaves use. */
export interface ReplicationSettings {
  /** Secret that the brokers of a cluster share; empty for none. */
  readonly secret: string
  /** Whether both sides of this connection are authenticated without the secret. */
  isTrusted(connection: Connection): boolean
  /** Whether a RocketMQ broker, which cannot authenticate, may replicate from this host. */
  isRocketmqAllowed(host: string): boolean
}
