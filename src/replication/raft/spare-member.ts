import { majorityOf } from '../../protocol/model/majority.ts'
import type { MemberReport } from './links/member-report.ts'
import { votersOf } from './log/roster.ts'

/** The part of a Raft peer's state that shows whether it counts towards a quorum. */
export interface PeerStatus {
  readonly isHeard: boolean
  readonly report:
    | Pick<MemberReport, 'isCopying' | 'isFull' | 'isServing' | 'lacksData' | 'node' | 'roster'>
    | undefined
}

/** Whether the other members form a healthy quorum with a leader, so that this member's copy may be rate-limited. */
export function isQuorumWithoutSelf(others: Iterable<PeerStatus>): boolean {
  const reports = [...others].flatMap(({ isHeard, report }) => (isHeard && report ? report : []))
  const roster = reports.find(({ isServing }) => isServing)?.roster
  if (!roster || roster.votersAwaited > 0) return false
  const voters = votersOf(roster)
  const complete = reports.filter(
    ({ isCopying, isFull, lacksData, node }) => !isCopying && !isFull && !lacksData && voters.includes(node),
  )
  return complete.length >= majorityOf(voters.length)
}
