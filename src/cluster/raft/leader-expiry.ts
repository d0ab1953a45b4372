import type { MemberReport } from '../../replication/raft/links/member-report.ts'

type Report = Pick<MemberReport, 'committed' | 'expiredEnd' | 'logStart'>

/**
 * The leader's `expiredEnd`, as far as a follower may use it. A report can overtake an entry that extends a topic's
 * retention, so a value counts only when the follower has applied what the leader had committed then.
 */
export class LeaderExpiry {
  #expiredEnd = 0
  #pendingReport: Report | undefined

  /** Returns the log offset up to which this follower may expire messages. @param applied its last applied entry */
  endFor(leader: Report | undefined, applied: number): number {
    if (leader?.expiredEnd === undefined) return leader?.logStart ?? 0
    const reached = [leader, this.#pendingReport].find(
      (report) => report?.committed && report.committed.index <= applied,
    )
    this.#expiredEnd = reached?.expiredEnd ?? this.#expiredEnd
    if (reached || !this.#pendingReport) this.#pendingReport = leader
    return Math.min(this.#expiredEnd, leader.expiredEnd)
  }
}
