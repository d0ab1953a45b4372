import type { Clock } from '../../../../base/host.ts'
import { PacedWork } from '../../../../base/paced-work.ts'
import { STEPS_MAX } from '../../../../protocol/sql/sql-evaluation.ts'
import type { MessageFilter, ReadBudget } from '../../../../store/read/read-request.ts'

/** A filter is light if its last message took at most this many evaluation steps, about 20 µs. */
const LIGHT_STEPS_MAX = 500

/** Number of filter evaluation steps that count as one unit of the per-turn work budget. */
const STEPS_PER_WORK_UNIT = 500

/** Cost, in filter steps, of comparing a queue entry's tag. */
const ENTRY_STEPS = 2

/**
 * Limits the total filtering work in one event-loop turn. Light and heavy filters have separate budgets, so that a
 * light filter never waits behind heavy ones.
 */
export class FilterBudget implements ReadBudget {
  readonly #lightBudget: PacedWork
  readonly #heavyBudget: PacedWork

  constructor(clock: Clock) {
    this.#lightBudget = new PacedWork(clock, STEPS_MAX / STEPS_PER_WORK_UNIT)
    this.#heavyBudget = new PacedWork(clock, STEPS_MAX / STEPS_PER_WORK_UNIT)
  }

  isSpent(filter: MessageFilter | undefined): boolean {
    return this.#budgetOf(filter).isSliceUsedUp
  }

  matches(filter: MessageFilter, source: Buffer, at: number, end: number): boolean {
    // Choose the budget (light or heavy) before the evaluation, which may reclassify the filter as heavy.
    const share = this.#budgetOf(filter)
    const isMatch = filter.matchesRecord?.(source, at, end) ?? true
    share.count((filter.steps ?? 0) / STEPS_PER_WORK_UNIT)
    return isMatch
  }

  /** Charges the budget for queue entries that a read skipped without a match. */
  skipped(entryCount: number): void {
    this.#lightBudget.count((Math.max(entryCount, 0) * ENTRY_STEPS) / STEPS_PER_WORK_UNIT)
  }

  /** Continues a read as soon as its filter has budget left. `read` must not throw. */
  run(filter: MessageFilter | undefined, read: () => void): void {
    this.#budgetOf(filter).run(read)
  }

  #budgetOf(filter: MessageFilter | undefined): PacedWork {
    return (filter?.steps ?? 0) > LIGHT_STEPS_MAX ? this.#heavyBudget : this.#lightBudget
  }
}
