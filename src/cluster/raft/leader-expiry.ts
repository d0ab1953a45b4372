import type { MemberReport } from '../../replication/raft/links/member-report.ts'

type Report = Pick<MemberReport, 'committed' | 'expiredEnd' | 'logStart'>

/**
 * The leader's `expiredEnd`, as far as a follower may use it. A report can overtake an entry that extends a topic's
 * retention, so a value counts only when the follower has applied what the leader had committed then.
 */
export class LeaderExpiry {
  #end = 0
  #awaited: Report | undefined

  /** @param applied the last entry that this member has applied */
  endFor(leader: Report | undefined, applied: number): number {
    if (leader?.expiredEnd === undefined) return leader?.logStart ?? 0
    const reached = [leader, this.#awaited].find(
      (report) => report?.committed && report.committed.index <= applied,
    )
    this.#end = reached?.expiredEnd ?? this.#end
    if (reached || !this.#awaited) this.#awaited = leader
    return Math.min(this.#end, leader.expiredEnd)
  }
}
