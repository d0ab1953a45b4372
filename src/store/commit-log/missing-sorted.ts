import type { SortedRange } from './damage-file.ts'

/** Tracks which segment records this replica lacks and must fetch from other replicas. */
export class MissingSorted {
  /** Whether this store's segments may lack records from before its log start that other replicas have. */
  isIncomplete = false
  /** Whether copying segments has nearly filled the disk, so that deleted records are freed until the copy is done. */
  needsSpace = false
  /** Returns the damaged segment ranges that another replica may still repair. Set by the segment repairer. */
  waiting: () => readonly SortedRange[] = () => []
  /** The damaged segment ranges that must be repaired before this store can be master. */
  needed: readonly SortedRange[] = []
  /** Why the segment repair is stuck, and what the operator should do. Set by the repairer. */
  obstacle: string | undefined

  get blocksMasterRole(): boolean {
    return this.isIncomplete || this.needed.length > 0
  }

  /** Whether no log file may be sorted and no segment dropped, because segments are still being copied. */
  get blocksReclaiming(): boolean {
    return this.isIncomplete && !this.needsSpace
  }

  /** Operator text about the missing segment records; undefined if none are missing. */
  get problem(): string | undefined {
    if (this.isIncomplete) return 'it lacks older messages that are in segments'
    const first = this.needed[0] ?? this.waiting()[0]
    return first && `messages of ${first.topic} in its segments are damaged or missing`
  }

  /** Keeps this store from becoming master (`blocksMasterRole`) until the currently damaged ranges are repaired. */
  requireRepair(): void {
    const waiting = this.waiting()
    if (waiting.length > 0)
      this.needed = waiting.map(({ topic, queueId, from, end }) => ({ topic, queueId, from, end }))
  }
}
