import type { Host } from '../../base/host.ts'
import type { RemotingClient } from '../../remoting/remoting-client.ts'
import type { LogCut } from '../../store/copy/log-truncation.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { ClusterConfig, Role } from '../cluster-config.ts'
import type { BrokerReplication } from '../master-slave/replication.ts'
import type { Rival } from '../master-slave/competitor.ts'

/** How to start the broker again. */
export interface Restart {
  /** Default: as before. */
  readonly role?: Role
  /** Slave that must have all messages before. If it does not get them, the role stays. */
  readonly handTo?: string
  /** Another broker because of which this one must not accept messages. */
  readonly rival?: Rival
  /** Whether it must search for another master, as at the start of the process. */
  readonly searches?: boolean
  /** Address of the master that this broker replaces. */
  readonly former?: string | undefined
}

/** What changes of the role need. */
export interface RoleParts {
  readonly host: Host
  readonly config: ClusterConfig
  readonly store: MessageStore
  readonly cut: LogCut
  readonly replication: BrokerReplication
  readonly client: RemotingClient
  readonly namesrvAddrs: readonly string[]
  /** `host:port` of this broker. */
  readonly ownAddress: string
  /** Starts the broker again after the present requests. */
  readonly restart: (how: Restart) => void
}
