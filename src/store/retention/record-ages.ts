import type { TimedStore } from './log-ages.ts'
import type { SortedFile } from './sorted-files.ts'

interface Parts {
  readonly store: TimedStore
  /** Store time of the record at a log offset; undefined if it is damaged. */
  readonly storedMsAt: (offset: number) => number | undefined
}

/**
 * Confirms the expiry of log files by the store times of their records. Store times follow the broker group's clock,
 * whereas file times come from the machine's clock, which may have been wrong.
 */
export class RecordAges {
  readonly #parts: Parts

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /**
   * @param starts start offsets of all files, oldest first
   * @param sorted the leading files in `starts` that were already sorted into segments
   * @returns how many of the first `countMax` files have no record younger than `reservedMs`
   * @throws the disk's error
   */
  expiredCount(
    starts: readonly number[],
    sorted: readonly SortedFile[],
    countMax: number,
    reservedMs: number,
  ): number {
    if (countMax === 0) return 0
    const { store, storedMsAt } = this.#parts
    const { groupClock, lastStoreTimestampMs: newestMs, time } = store
    const isTimeKnown = Number.isFinite(groupClock.startedAheadMs)
    const nowMs = isTimeKnown ? Math.max(time.nowMs(), newestMs) : newestMs
    const isExpired = (storedMs: number): boolean => Math.max(time.ageMs(storedMs, nowMs), 0) >= reservedMs
    if (isExpired(newestMs)) return countMax
    const young = sorted.findIndex(({ storedMs }) => storedMs <= nowMs && !isExpired(storedMs))
    if (young >= 0) return Math.min(young, countMax)
    let count = sorted.findLastIndex(({ storedMs }) => storedMs <= nowMs) + 1
    // The first record of a file is at least as new as all records in earlier files, so it bounds their age.
    for (let index = Math.max(sorted.length, 1); index < starts.length && count < countMax; index++) {
      const storedMs = storedMsAt(starts[index] as number)
      // RocketMQ's store times go back when its clock does, so a time in the future proves nothing.
      if (storedMs === undefined || storedMs > nowMs) continue
      if (!isExpired(storedMs)) break
      count = index
    }
    return Math.min(count, countMax)
  }
}
