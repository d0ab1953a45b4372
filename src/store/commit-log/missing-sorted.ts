import type { SortedRange } from './damage-file.ts'

/** The sorted records that a replica must get from the others. `LogDamage` saves `isIncomplete` and `needed`. */
export class MissingSorted {
  /** Whether other replicas may have records from before the start of this log that its segments lack. */
  isIncomplete = false
  /** Whether their copy has nearly filled the disk. Dead records are freed from then on, until it is complete. */
  needsSpace = false
  /** Returns the damaged parts of segments that another replica may have. Set by their repairer. */
  waiting: () => readonly SortedRange[] = () => []
  /** Those of them that the state of a master depends on. */
  needed: readonly SortedRange[] = []
  /** Why the repair does not advance, and what to do. Set by the repairer. */
  obstacle: string | undefined

  get holdsMaster(): boolean {
    return this.isIncomplete || this.needed.length > 0
  }

  /** Whether nothing may be sorted or dropped. */
  get holdsFiles(): boolean {
    return this.isIncomplete && !this.needsSpace
  }

  /** What is missing; undefined if nothing is. */
  get problem(): string | undefined {
    if (this.isIncomplete) return 'it lacks older messages that are in segments'
    const first = this.needed[0] ?? this.waiting()[0]
    return first && `messages of ${first.topic} in its segments are damaged or missing`
  }

  /** Sets `holdsMaster` until what waits now is repaired. */
  need(): void {
    const waiting = this.waiting()
    if (waiting.length > 0)
      this.needed = waiting.map(({ topic, queueId, from, end }) => ({ topic, queueId, from, end }))
  }
}
