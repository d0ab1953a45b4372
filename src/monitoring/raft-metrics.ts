import type { Metric, Sample } from '../base/metric.ts'
import {
  isMemberUp,
  type MemberStatus,
  type RaftStatus,
  type ReplicationStatus,
} from '../protocol/body/replication-status.ts'

interface Source {
  readonly replication: ReplicationStatus | undefined
}

/**
 * The Raft metrics. Each member reports its own view, so that a lost majority is visible. Only the leader knows how far
 * the others lag.
 */
export const raftMetrics: readonly Metric<Source>[] = [
  memberGauge('ternmq_raft_has_leader', '1 if this member knows a leader', ({ leader }) =>
    Number(leader !== ''),
  ),
  memberGauge('ternmq_raft_is_leader', '1 if this member is the leader', (raft) => Number(isLeader(raft))),
  memberGauge(
    'ternmq_raft_term',
    'Term of this member, which increases with each election',
    ({ term }) => term,
  ),
  memberGauge(
    'ternmq_raft_voters',
    'Members that vote, and count for the majority',
    (raft) => raft.voterCount,
  ),
  memberGauge(
    'ternmq_raft_voters_reachable',
    'Voters that are connected to this member, including itself',
    (raft) => raft.reachableCount,
  ),
  {
    ...memberGauge(
      'ternmq_raft_elections_total',
      'Changes of the leader that this member has seen',
      (raft) => raft.electionCount,
    ),
    kind: 'counter',
  },
  memberGauge(
    'ternmq_raft_sync_seconds',
    'Duration of a sync of this member: the median of the last three, or the one under way',
    (raft) => (selfOf(raft)?.syncMs ?? 0) / 1000,
  ),
  memberGauge(
    'ternmq_raft_slow',
    '1 if the syncs of this member are persistently slower than those of the others',
    (raft) => Number(selfOf(raft)?.isSlow === true),
  ),
  memberGauge(
    'ternmq_raft_diverged',
    '1 if the log of this member differs from that of its group',
    ({ members, name }) => Number(members.some((each) => each.name === name && each.isDiverged)),
  ),
  peerGauge('ternmq_raft_peer_up', '1 if another member is connected to the leader', (peer) =>
    Number(isMemberUp(peer)),
  ),
  peerGauge('ternmq_raft_peer_in_sync', '1 if another member keeps up with the leader', ({ isInSync }) =>
    Number(isInSync),
  ),
  peerGauge('ternmq_raft_peer_lag_bytes', 'Bytes of the log that a connected member does not have', (peer) =>
    isMemberUp(peer) ? peer.lagBytes : undefined,
  ),
  peerGauge(
    'ternmq_raft_peer_lag_seconds',
    'Age of the oldest message that a connected member does not have',
    (peer) => (isMemberUp(peer) ? peer.lagMs / 1000 : undefined),
  ),
]

function selfOf({ members, name }: RaftStatus): MemberStatus | undefined {
  return members.find((member) => member.name === name)
}

function isLeader({ leader, name }: RaftStatus): boolean {
  return leader === name
}

function memberGauge(name: string, help: string, value: (raft: RaftStatus) => number): Metric<Source> {
  const samples = ({ replication }: Source): Sample[] => {
    const raft = replication?.raft
    return raft ? [{ labels: { member: raft.name }, value: value(raft) }] : []
  }
  return { name, help, kind: 'gauge', labels: ['member'], samples }
}

/**
 * Creates a gauge that the leader reports for each other member.
 * @param value returns undefined to omit a member
 */
function peerGauge(
  name: string,
  help: string,
  value: (peer: MemberStatus) => number | undefined,
): Metric<Source> {
  const samples = ({ replication }: Source): Sample[] => {
    const raft = replication?.raft
    if (!raft || !isLeader(raft)) return []
    return raft.members.flatMap((peer) => {
      const present = peer.name === raft.name ? undefined : value(peer)
      return present === undefined ? [] : [{ labels: { peer: peer.name }, value: present }]
    })
  }
  return { name, help, kind: 'gauge', labels: ['peer'], samples }
}
