import type { ReplicationStatus } from '../protocol/body/replication-status.ts'
import type { ReportedPorts } from '../replication/raft/links/reported-ports.ts'

/** A broker with the name of this one, as far as this one knows. */
export interface ClusterNode {
  /** `n0` in a Raft group; otherwise the same as `address`. */
  readonly name: string
  /** `host:port` for the requests of other brokers. Empty if it is not known. */
  readonly address: string
  /** `host:port` for the other members of a Raft group. */
  readonly peerAddress?: string | undefined
  readonly isSelf: boolean
  /** Whether it is the master, or the leader of a Raft group. */
  readonly isLeader: boolean
  /** Whether it has all confirmed messages. In a Raft group, each use can read the log. */
  readonly isInSync: boolean
  /** Whether it has been in contact recently. */
  readonly isHeard: boolean
  /** Whether the contact has ended without a closed connection, so that clients would wait for it. */
  readonly hasFallenSilent: boolean
  /** Whether it is a Raft member with a slow disk, whose syncs can hold up the requests that it passes on. */
  readonly isSlow?: boolean
  /** Whether the roster of the Raft group has it. True for masters and slaves. */
  readonly isInRoster: boolean
  readonly isRemoved: boolean
  /** By protocol. Undefined if it has not reported them: only the members of a Raft group do. */
  readonly ports: ReportedPorts | undefined
}

/** Returns a master with its connected slaves, or a slave with its master. */
export function replicaNodesOf({ masterAddress, role, self, slaves }: ReplicationStatus): ClusterNode[] {
  const nodeOf = (address: string, isLeader: boolean, isInSync: boolean, isHeard = true): ClusterNode => ({
    name: address,
    address,
    isSelf: address === self.address,
    isLeader,
    isInSync,
    isHeard,
    hasFallenSilent: false,
    isInRoster: true,
    isRemoved: false,
    ports: undefined,
  })
  return [
    nodeOf(self.address, role !== 'SLAVE', self.isInSync),
    ...(masterAddress === '' ? [] : [nodeOf(masterAddress, true, true, self.isInSync)]),
    // a RocketMQ slave has no id, and its address is only its end of the connection
    ...slaves
      .filter(({ brokerId, connectedFrom }) => connectedFrom !== undefined && brokerId > 0)
      .map(({ address, isInSync }) => nodeOf(address, false, isInSync)),
  ]
}
