import { highestOf } from '../../../base/lists.ts'
import type { MemberStatus, RaftStatus } from '../../../protocol/body/replication-status.ts'
import { NO_LINEAGE } from '../../../protocol/model/group-lineage.ts'
import type { BrokerWithReport } from './replication-report.ts'

/** A Raft group, from the reports of all members that were asked. */
export interface RaftGroup extends RaftStatus {
  readonly brokerName: string
  /** Other Raft groups that use the same broker name. */
  readonly rivals?: readonly RaftGroup[]
}

/**
 * Combines the reports of the brokers with one name. If they form several groups, the result is the one in service.
 * @returns undefined if none is a member of a Raft group
 */
export function raftGroupOf(brokers: readonly BrokerWithReport[]): RaftGroup | undefined {
  const members = brokers.filter(({ status }) => status?.raft)
  const known = members.flatMap(({ status }) => status?.raft?.members ?? [])
  // A 0.2.0 member does not report its Raft group id, so look for that id in the reports of the other members.
  const idOf = ({ address, status }: BrokerWithReport): string =>
    status?.raft?.lineage?.id ??
    known.find((each) => each.address === address && each.otherGroup)?.otherGroup ??
    ''
  const isFenced = (id: string): boolean =>
    members.filter((each) => idOf(each) === id).every(({ status }) => status?.raft?.isFenced)
  const isLed = (id: string): boolean =>
    members.some((each) => idOf(each) === id && each.status?.raft?.leader)
  const ids = [...new Set(members.map(idOf))].filter((id) => id !== '')
  ids.sort(
    (one, other) =>
      Number(isFenced(one)) - Number(isFenced(other)) || Number(isLed(other)) - Number(isLed(one)),
  )
  const first = ids.find((id) => !isFenced(id)) ?? ''
  const [group, ...rivals] = [...new Set([first, ...ids])].flatMap((id) => {
    const view = mergeMemberViews(members.filter((each) => (idOf(each) || first) === id))
    return view ? [id === '' || view.lineage?.id ? view : { ...view, lineage: { ...NO_LINEAGE, id } }] : []
  })
  return group && rivals.length > 0 ? { ...group, rivals } : group
}

/** Merges the members' views of one Raft group, preferring the leader's, which is the most complete. */
function mergeMemberViews(brokers: readonly BrokerWithReport[]): RaftGroup | undefined {
  const views = brokers.flatMap(({ status }) => status?.raft ?? [])
  // Over a slow connection, a member can still report a leader that has stepped down.
  const isOutdated = ({ leader, term }: RaftStatus): boolean =>
    views.some((view) => view.name === leader && view.leader !== leader && view.term >= term)
  const [best] = views.toSorted(
    (one, other) => Number(isOutdated(one)) - Number(isOutdated(other)) || byBestInformed(one, other),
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
  // Members that have not joined the group yet, or have left it, know only themselves.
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

function byBestInformed(one: RaftStatus, other: RaftStatus): number {
  const rank = ({ leader, name }: RaftStatus): number => (leader === name ? 2 : Number(leader !== ''))
  return other.term - one.term || rank(other) - rank(one) || other.reachableCount - one.reachableCount
}
