import { IF_MAJORITY_LOST } from '../../protocol/body/replication-status.ts'
import type { LogPosition } from './engine/engine.ts'
import type { Peer } from './links/peer.ts'
import { isBefore, laterOf, NO_POSITION } from './log/entry.ts'
import type { RaftLog } from './log/raft-log.ts'
import { votersOf } from './log/roster.ts'
import type { Timing } from './timing.ts'

/** For this long after its start, a member votes only for the best log that it hears of. */
const CHOOSY_MS = 3000

interface Parts {
  readonly log: Pick<RaftLog, 'last'>
  /** Whether entries are confirmed before they are synced. Then a power loss may take commits back. */
  readonly isLazy: boolean
  readonly timing: Timing
  /** The running members whose logs do not contradict this one. */
  readonly peers: () => readonly Peer[]
}

/**
 * What the other members have reported as committed. A member whose whole disk was rolled back cannot know that, and
 * would vote for a log without these entries. So each member that has heard of them refuses such a log.
 */
export class KnownCommits {
  readonly #parts: Parts
  /** By the names of the members, also after they have failed. */
  readonly #commits = new Map<string, LogPosition>()
  #ticks = 0

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Why none of the running members may lead; undefined if one may. */
  get problem(): string | undefined {
    const { log, peers } = this.#parts
    const reports = peers().flatMap(({ report }) => report ?? [])
    const best = reports.map(({ last }) => last).reduce(laterOf, log.last)
    for (const [name, commit] of this.#commits)
      if (isBefore(best, commit))
        return `no running member has entry ${commit.index}, which ${name} had as committed. Start the members that are down. ${IF_MAJORITY_LOST}`
    return undefined
  }

  tick(): void {
    this.#ticks++
  }

  reported(name: string, committed: LogPosition): void {
    const before = this.#parts.isLazy ? undefined : this.#commits.get(name)
    this.#commits.set(name, laterOf(before ?? NO_POSITION, committed))
  }

  /** Called for a member whose commits are those of another history. */
  forget(name: string): void {
    this.#commits.delete(name)
  }

  /** Whether a candidate with this last entry may get a vote. */
  admits(last: LogPosition): boolean {
    const { peers, timing } = this.#parts
    if ([...this.#commits.values()].some((commit) => isBefore(last, commit))) return false
    // a member that has just started does not know whether its last entries are committed
    const isBetter = ({ isHeard, report }: Peer): boolean =>
      isHeard &&
      report !== undefined &&
      votersOf(report.roster).includes(report.node) &&
      isBefore(last, report.last)
    return this.#ticks > timing.ticks(CHOOSY_MS) || !peers().some(isBetter)
  }
}
