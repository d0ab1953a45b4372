import { NEVER_MS } from '../../protocol/batch/latest-time.ts'

/** A span is complete at this weight. A search by time reads about so much. */
const SPAN_BYTES = 2 * 1024 * 1024
/** The weight of a record besides its size, because it can need a read of its own. */
export const RECORD_WEIGHT = 1024

/** Consecutive offsets of a queue, with the latest times of their records. */
export class IndexedSpan {
  from: number
  end: number
  /** Set by a producer. */
  latestMs: number = NEVER_MS
  lastStoredMs = 0
  /** The offset that has `lastStoredMs`; -1 without a record. */
  lastOffset = -1
  weight = 0

  constructor(from: number) {
    this.from = from
    this.end = from
  }

  get isComplete(): boolean {
    return this.weight >= SPAN_BYTES
  }

  /** @param end the offset after the record */
  add(end: number, weight: number, latestMs: number, storedMs: number): void {
    if (latestMs > this.latestMs) this.latestMs = latestMs
    this.end = end
    this.lastOffset = end - 1
    this.lastStoredMs = storedMs
    this.weight += weight
  }
}

/** What the `TimeIndex` has of a queue in memory. A queue that goes back to an earlier offset begins with a new one. */
export class QueueTimes {
  /** The newest records. */
  growing: IndexedSpan | undefined
  unsaved: IndexedSpan[] = []
  /** Resolves when the file has only spans of the queue's present records. */
  checked: Promise<void> | undefined
  /** The size at which the file is written again without its dead spans. */
  fileBytesMax = 0
}
