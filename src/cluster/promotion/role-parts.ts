import type { Host } from '../../base/host.ts'
import type { RemotingClient } from '../../remoting/remoting-client.ts'
import type { LogTruncation } from '../../store/copy/log-truncation.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { ClusterConfig, Role } from '../cluster-config.ts'
import type { Competitor } from '../master-slave/competitor.ts'
import type { BrokerReplication } from '../master-slave/replication.ts'

/** How to start the broker again. */
export interface RestartOptions {
  /** The new role. Default: unchanged. */
  readonly role?: Role
  /** A slave that must get all messages before the restart. If it does not, the role stays unchanged. */
  readonly handTo?: string
  /** Another broker because of which this one must not accept messages. */
  readonly competitor?: Competitor
  /** Whether the broker must search for another master, as at process start. */
  readonly searches?: boolean
  /** Whether slaves or an operator have just confirmed this master's log end, so that it is not doubted again. */
  readonly isEndSettled?: boolean
  /** Address of the master that this broker replaces. */
  readonly former?: string | undefined
}

/** What a change between master and slave needs. */
export interface RoleParts {
  readonly host: Host
  readonly config: ClusterConfig
  readonly store: MessageStore
  readonly cut: LogTruncation
  readonly replication: BrokerReplication
  readonly client: RemotingClient
  readonly namesrvAddrs: readonly string[]
  /** `host:port` of this broker. */
  readonly ownAddress: string
  /** Restarts the broker after the current requests. */
  readonly restart: (how: RestartOptions) => void
}
