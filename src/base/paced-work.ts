import type { Clock } from './host.ts'
import { WorkSlices } from './work-slices.ts'

/**
 * Runs many small tasks within a time slice per event loop turn. Once the slice is used up, further tasks wait in order
 * for later turns.
 */
export class PacedWork {
  readonly #slices: WorkSlices
  readonly #waiting = new Set<{ readonly task: () => void }>()
  #isSliceUsedUp = false
  #isResuming = false

  constructor(clock: Clock, stepsPerSlice?: number) {
    this.#slices = new WorkSlices(clock, stepsPerSlice)
  }

  /** Whether this turn's time slice is used up. */
  get isSliceUsedUp(): boolean {
    return this.#isSliceUsedUp
  }

  /** Counts finished work against the time slice. `weight` is its cost in ordinary steps. */
  count(weight = 1): void {
    if (this.#isSliceUsedUp || !this.#slices.isDue(weight)) return
    this.#isSliceUsedUp = true
    if (!this.#isResuming) void this.#resume()
  }

  /** Runs a task now, or in the first later turn that has time for it. The task must not throw. */
  run(task: () => void): void {
    if (this.#isSliceUsedUp) this.#waiting.add({ task })
    else {
      task()
      this.count()
    }
  }

  async #resume(): Promise<void> {
    this.#isResuming = true
    while (this.#isSliceUsedUp) {
      await this.#slices.pause()
      this.#isSliceUsedUp = false
      for (const waiting of this.#waiting) {
        this.#waiting.delete(waiting)
        this.run(waiting.task)
        if (this.#isSliceUsedUp) break
      }
    }
    this.#isResuming = false
  }
}
