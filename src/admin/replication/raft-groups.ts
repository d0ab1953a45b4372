import { highestOf } from '../../base/lists.ts'
import type { MemberStatus, RaftStatus } from '../../protocol/body/replication-status.ts'
import type { Registered } from './replication-report.ts'

/** A Raft group, from the reports of all members that were asked. */
export interface RaftGroup extends RaftStatus {
  readonly brokerName: string
}

/**
 * Combines the reports of the brokers with one name. The leader knows most.
 * @returns undefined if none is a member of a Raft group
 */
export function raftGroupOf(brokers: readonly Registered[]): RaftGroup | undefined {
  const views = brokers.flatMap(({ status }) => status?.raft ?? [])
  // with a slow connection, a member can still report a leader that has stepped down
  const isOutdated = ({ leader, term }: RaftStatus): boolean =>
    views.some((view) => view.name === leader && view.leader !== leader && view.term >= term)
  const [best] = views.toSorted(
    (one, other) => Number(isOutdated(one)) - Number(isOutdated(other)) || byKnowledge(one, other),
  )
  if (!best) return undefined
  const members = best.members.map((member) => {
    const own = brokers.find(({ status }) => status?.raft?.name === member.name)?.status?.self
    return {
      ...member,
      address: member.address || own?.address || '',
      processId: member.processId || own?.processId || 0,
      release: own?.release ?? member.release,
      features: own?.features ?? member.features,
    }
  })
  // members that are not part of the group yet, or not any more, know only themselves
  const outside = views.flatMap((view) =>
    members.some(({ name }) => name === view.name)
      ? []
      : view.members.filter(({ name }) => name === view.name),
  )
  return {
    ...best,
    brokerName: brokers[0]?.brokerName ?? best.group,
    members: [
      ...members,
      ...outside.map((member): MemberStatus => {
        const role = member.role === 'REMOVED' || member.role === 'FAULTY' ? member.role : 'JOINING'
        return { ...member, role, isInSync: false }
      }),
    ],
    recentElectionCount: highestOf(views.map((view) => view.recentElectionCount)),
  }
}

function byKnowledge(one: RaftStatus, other: RaftStatus): number {
  const rank = ({ leader, name }: RaftStatus): number => (leader === name ? 2 : Number(leader !== ''))
  return other.term - one.term || rank(other) - rank(one) || other.reachableCount - one.reachableCount
}
