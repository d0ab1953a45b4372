import type { Clock } from '../../base/host.ts'
import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../base/work-slices.ts'

/** Replicated log bytes applied in one step. Small, because each of up to 170 records may have to open a queue. */
export const COPY_STEP_BYTES = 16 * 1024

/** Maximum number of steps before the copy yields to the event loop. */
const STEPS_MAX = 256

/** Limits the work that replicated records cause in one turn of the event loop. */
export class CopySlices {
  readonly #slices: WorkSlices
  #bytes = 0

  constructor(clock: Clock) {
    this.#slices = new WorkSlices(clock, STEPS_MAX * STEPS_PER_CLOCK_READ)
  }

  /**
   * Counts copied bytes.
   * @returns whether the copy must yield to the event loop (`pause`) before it continues
   */
  isDue(bytes: number): boolean {
    this.#bytes += bytes
    if (this.#bytes < COPY_STEP_BYTES) return false
    this.#bytes = 0
    return this.#slices.isDue(STEPS_PER_CLOCK_READ)
  }

  pause(): Promise<void> {
    return this.#slices.pause()
  }
}
