import { NEVER_MS } from '../../protocol/batch/latest-time.ts'

/** A time index entry (span) is closed when its records total this size, which bounds the reads of a search. */
const SPAN_BYTES = 2 * 1024 * 1024
/** Bytes added to each record's size when a span is weighed, because each record can need its own disk read. */
export const RECORD_WEIGHT = 1024

/** An entry of the time index: a range of queue offsets, with the latest timestamps of its records. */
export class IndexedSpan {
  from: number
  end: number
  /** The latest producer timestamp among the span's records. */
  latestMs: number = NEVER_MS
  lastStoredMs = 0
  /** Queue offset of the span's last record, whose store time is `lastStoredMs`; -1 without a record. */
  lastOffset = -1
  weight = 0

  constructor(from: number) {
    this.from = from
    this.end = from
  }

  get isComplete(): boolean {
    return this.weight >= SPAN_BYTES
  }

  /** Extends the span by one record. `end` is the queue offset after that record. */
  add(end: number, weight: number, latestMs: number, storedMs: number): void {
    if (latestMs > this.latestMs) this.latestMs = latestMs
    this.end = end
    this.lastOffset = end - 1
    this.lastStoredMs = storedMs
    this.weight += weight
  }
}

/** In-memory `TimeIndex` state of one queue. A queue that is truncated gets a new instance. */
export class QueueTimes {
  /** The time index entry that is still open, and to which the queue's newest records are added. */
  growing: IndexedSpan | undefined
  unsaved: IndexedSpan[] = []
  /** Resolves when stale spans were removed from the queue's time index file. */
  checked: Promise<void> | undefined
  /** Size at which the time index file is rewritten without the spans that are no longer needed. */
  fileBytesMax = 0
}
