import { type NameHolder, NO_LINEAGE } from '../../../protocol/model/group-lineage.ts'
import { majorityOf } from '../../../protocol/model/majority.ts'
import { groupOf, isOfOtherGroup } from '../../../replication/raft/links/member-report.ts'
import type { Peer } from '../../../replication/raft/links/peer.ts'

type Peers = ReadonlyMap<string, Peer>

/** Returns the members' client addresses. Empty for a member that is not connected, or is in another group. */
export function memberAddresses(names: readonly string[], peers: Peers, id: string): Record<string, string> {
  const entries = names.map((name) => {
    const report = peers.get(name)?.report
    const isOwn = report && (id === '' ? report.standing === 'new' : !isOfOtherGroup(report, id))
    return [name, isOwn ? report.address : ''] as const
  })
  return Object.fromEntries(entries)
}

/** Returns another group that has a majority of these members, unless it has been replaced. */
export function surroundingGroup(names: readonly string[], peers: Peers, id: string): NameHolder | undefined {
  const strangers = names.flatMap((name) => {
    const report = peers.get(name)?.report
    return report && isOfOtherGroup(report, id) && !report.lineage?.replacedBy ? [{ name, report }] : []
  })
  for (const { report } of strangers) {
    const same = strangers.filter((each) => groupOf(each.report) === groupOf(report))
    const members = Object.fromEntries(same.map((each) => [each.name, each.report.address]))
    if (same.length >= majorityOf(names.length)) return { ...NO_LINEAGE, id: groupOf(report), members }
  }
  return undefined
}
