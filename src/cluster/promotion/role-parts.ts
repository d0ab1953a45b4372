import type { Host } from '../../base/host.ts'
import type { RemotingClient } from '../../remoting/remoting-client.ts'
import type { LogTruncation } from '../../store/copy/log-truncation.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { ClusterConfig, Role } from '../cluster-config.ts'
import type { Competitor } from '../master-slave/competitor.ts'
import type { BrokerReplication } from '../master-slave/replication.ts'

/** How to start the broker again. */
export interface Restart {
  /** Default: as before. */
  readonly role?: Role
  /** Slave that must have all messages before. If it does not get them, the role stays. */
  readonly handTo?: string
  /** Another broker because of which this one must not accept messages. */
  readonly competitor?: Competitor
  /** Whether it must search for another master, as at the start of the process. */
  readonly searches?: boolean
  /** Whether its slaves or an operator have just settled the end of this master's log. The same signs must not hold it again. */
  readonly isEndSettled?: boolean
  /** Address of the master that this broker replaces. */
  readonly former?: string | undefined
}

/** What changes of the role need. */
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
  /** Starts the broker again after the present requests. */
  readonly restart: (how: Restart) => void
}
