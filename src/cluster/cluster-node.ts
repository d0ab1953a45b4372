import type { ReplicationStatus } from '../protocol/body/replication-status.ts'
import type { ReportedPorts } from '../replication/raft/links/reported-ports.ts'

/** One broker of this broker's group, as far as this broker knows. */
export interface ClusterNode {
  /** The member name, such as `n0`, in a Raft group. Otherwise the same as `address`. */
  readonly name: string
  /** `host:port` for the requests of other brokers. Empty if it is not known. */
  readonly address: string
  /** `host:port` for the other members of a Raft group. */
  readonly peerAddress?: string | undefined
  readonly isSelf: boolean
  /** Whether the node is the master, or the leader of a Raft group. */
  readonly isLeader: boolean
  /** Whether the node has all confirmed messages. In a Raft group, each access may read the log. */
  readonly isInSync: boolean
  /** Whether the node has been in contact recently. */
  readonly isHeard: boolean
  /** Whether the node stopped responding without closing its connection, so that clients would hang. */
  readonly hasFallenSilent: boolean
  /** Whether the node is a Raft member with a slow disk, whose syncs can delay the requests that it forwards. */
  readonly isSlow?: boolean
  /** Whether the node is in the Raft group's member list. Always true for masters and slaves. */
  readonly isInRoster: boolean
  readonly isRemoved: boolean
  /** The node's client ports by protocol. Undefined if not reported: only Raft members report them. */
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
    // Skip RocketMQ slaves: they have no id, and their address is only their end of the connection.
    ...slaves
      .filter(({ brokerId, connectedFrom }) => connectedFrom !== undefined && brokerId > 0)
      .map(({ address, isInSync }) => nodeOf(address, false, isInSync)),
  ]
}
