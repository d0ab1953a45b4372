import type { Clock } from '../../base/host.ts'
import { lowestOf } from '../../base/lists.ts'

/** Time for which the log is kept for an absent replica. After that, it may have to copy the whole store. */
export const ABSENT_MS_MAX = 30 * 60_000

/** Delays moving log files into segments while other replicas still have to copy them. */
export class SortLimit {
  readonly #clock: Pick<Clock, 'monoMs'>
  /** The lowest replica log end at the last time when all replicas were connected. */
  #commonEnd = 0
  #absentSinceMs: number | undefined

  constructor(clock: Pick<Clock, 'monoMs'>) {
    this.#clock = clock
  }

  /**
   * Returns the offset up to which the log may be moved into segments, given the connected replicas' log `ends`.
   * @param otherCount the number of other replicas, connected or not
   */
  endFor(ends: readonly number[], otherCount: number): number {
    const end = lowestOf(ends)
    if (ends.length >= otherCount) {
      this.#absentSinceMs = undefined
      if (ends.length > 0) this.#commonEnd = end
      return end
    }
    const nowMs = this.#clock.monoMs()
    this.#absentSinceMs ??= nowMs
    return nowMs - this.#absentSinceMs < ABSENT_MS_MAX ? Math.min(end, this.#commonEnd) : end
  }
}
