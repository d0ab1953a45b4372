import { MAJORITY_LOST_ADVICE } from '../../protocol/body/replication-status.ts'
import type { LogPosition } from './engine/engine.ts'
import type { Peer } from './links/peer.ts'
import { isBefore, laterOf, NO_POSITION } from './log/entry.ts'
import type { RaftLog } from './log/raft-log.ts'
import { votersOf } from './log/roster.ts'
import type { Timing } from './timing.ts'

/** For this long after its start, a member votes only for the most up-to-date log among the running voters. */
const STRICT_VOTING_MS = 3000

interface KnownCommitsParts {
  readonly log: Pick<RaftLog, 'last'>
  /** Whether entries are acknowledged before they are synced, so that a power loss can undo commits. */
  readonly isLazy: boolean
  readonly timing: Timing
  /** The running members whose logs do not contradict this one. */
  readonly peers: () => readonly Peer[]
}

/**
 * The commit positions that other members have reported. A member whose disk was rolled back cannot know it, and would
 * vote for a log without these entries. So each member that knows of them refuses to vote for such a log.
 */
export class KnownCommits {
  readonly #parts: KnownCommitsParts
  /** Each member's reported commit position, by name. It is kept after the member fails. */
  readonly #commits = new Map<string, LogPosition>()
  #ticks = 0

  constructor(parts: KnownCommitsParts) {
    this.#parts = parts
  }

  /** Why none of the running members may lead; undefined if one may. */
  get problem(): string | undefined {
    const { log, peers } = this.#parts
    const reports = peers().flatMap(({ report }) => report ?? [])
    const best = reports.map(({ last }) => last).reduce(laterOf, log.last)
    for (const [name, commit] of this.#commits)
      if (isBefore(best, commit))
        return `no running member has entry ${commit.index}, which ${name} had as committed. Start the members that are down. ${MAJORITY_LOST_ADVICE}`
    return undefined
  }

  tick(): void {
    this.#ticks++
  }

  reported(name: string, committed: LogPosition): void {
    const before = this.#parts.isLazy ? undefined : this.#commits.get(name)
    this.#commits.set(name, laterOf(before ?? NO_POSITION, committed))
  }

  /** Discards the commit position of a member whose log has diverged. */
  forget(name: string): void {
    this.#commits.delete(name)
  }

  /** Whether a candidate with this last entry has all known commits, and so may get a vote. */
  admits(last: LogPosition): boolean {
    const { peers, timing } = this.#parts
    if ([...this.#commits.values()].some((commit) => isBefore(last, commit))) return false
    // Compare with the other voters' logs, because a member that has just started may not know the latest commits.
    const isBetter = ({ isHeard, report }: Peer): boolean =>
      isHeard &&
      report !== undefined &&
      votersOf(report.roster).includes(report.node) &&
      isBefore(last, report.last)
    return this.#ticks > timing.ticks(STRICT_VOTING_MS) || !peers().some(isBetter)
  }
}
