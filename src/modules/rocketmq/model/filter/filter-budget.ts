import type { Clock } from '../../../../base/host.ts'
import { PacedWork } from '../../../../base/paced-work.ts'
import { STEPS_MAX } from '../../../../protocol/sql/sql-evaluation.ts'
import type { MessageFilter, ReadBudget } from '../../../../store/read/read-request.ts'

/** A filter is light if its last message took at most this many steps, some 20 µs. */
const LIGHT_STEPS_MAX = 500

/** Steps of a filter that count as one step of a slice. */
const STEPS_PER_WEIGHT = 500

/** Steps of comparing the tag of a queue entry. */
const ENTRY_STEPS = 2

/**
 * Limits the work of all filters of all clients in one turn of the event loop. Light and heavy
 * filters have a share each, so that a light one never waits behind heavy ones.
 */
export class FilterBudget implements ReadBudget {
  readonly #light: PacedWork
  readonly #heavy: PacedWork

  constructor(clock: Clock) {
    this.#light = new PacedWork(clock, STEPS_MAX / STEPS_PER_WEIGHT)
    this.#heavy = new PacedWork(clock, STEPS_MAX / STEPS_PER_WEIGHT)
  }

  isSpent(filter: MessageFilter | undefined): boolean {
    return this.#shareOf(filter).isSpent
  }

  matches(filter: MessageFilter, source: Buffer, at: number, end: number): boolean {
    // the share that has admitted the message pays, also if the filter turns out to be heavy
    const share = this.#shareOf(filter)
    const isMatch = filter.matchesRecord?.(source, at, end) ?? true
    share.count((filter.steps ?? 0) / STEPS_PER_WEIGHT)
    return isMatch
  }

  /** Counts queue entries that a read has passed without a result. */
  skipped(entryCount: number): void {
    this.#light.count((Math.max(entryCount, 0) * ENTRY_STEPS) / STEPS_PER_WEIGHT)
  }

  /** Continues a read as soon as there is time for its filter. `read` must not throw. */
  run(filter: MessageFilter | undefined, read: () => void): void {
    this.#shareOf(filter).run(read)
  }

  #shareOf(filter: MessageFilter | undefined): PacedWork {
    return (filter?.steps ?? 0) > LIGHT_STEPS_MAX ? this.#heavy : this.#light
  }
}
