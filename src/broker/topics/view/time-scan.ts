import { STEPS_PER_READING, type WorkSlices } from '../../../base/work-slices.ts'
import { latestMsOf } from '../../../protocol/batch/latest-time.ts'
import { RecordScan } from '../../../protocol/message/record-scan.ts'
import { IndexedSpan, RECORD_WEIGHT } from '../../../store/consume-queue/queue-times.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import { type TimeSpan, TimeSpans } from '../../../store/read/time-spans.ts'
import type { OffsetRange } from './queue-source.ts'
import type { QueueView } from './queue-view.ts'
import type { RangeReader } from './range-reader.ts'

// re-exported so that gateways do not import the store
export type { TimeSpan }

/** The request or job that searches. */
export interface SearchOwner {
  readonly slices: WorkSlices
  /** If not, the search ends soon, with any result. */
  isWanted(): boolean
}

/** Which spans a search wants, and in which order. Default: that of their offsets. */
export interface SpanChoice {
  mayHave(span: TimeSpan): boolean
  order?(one: TimeSpan, other: TimeSpan): number
}

const record = new RecordScan()

/**
 * Reads the parts of a queue that can have records of certain times. Producers set these times, so they can be in any
 * order. All methods throw the disk's error, and MqError busy.
 */
export class TimeScan {
  readonly #store: MessageStore
  readonly #ranges: RangeReader
  readonly #view: QueueView
  readonly #owner: SearchOwner

  /** @param view must show all records */
  constructor(store: MessageStore, ranges: RangeReader, view: QueueView, owner: SearchOwner) {
    this.#store = store
    this.#ranges = ranges
    this.#view = view
    this.#owner = owner
  }

  /** The smallest chosen spans before an offset. What it has to index on the way stays indexed. */
  spans(end: number, choice: SpanChoice): AsyncGenerator<TimeSpan> {
    const range = { from: this.#view.start, end }
    return this.#leaves(new TimeSpans(this.#store, this.#view.queue).of(range), range, choice)
  }

  /**
   * Visits records until `visit` returns true.
   * @param isWhole whether batches stay as they are stored
   */
  async records(range: OffsetRange, isWhole: boolean, visit: (record: RecordScan) => boolean): Promise<void> {
    let isDone = false
    const each = (): void => {
      isDone ||= visit(record)
    }
    for (let from = this.#kept(range.from); from < range.end && !isDone && this.#goesOn; )
      from = this.#kept(await this.#read({ from, end: range.end }, isWhole, each))
  }

  get #goesOn(): boolean {
    return this.#owner.isWanted() && !this.#view.queue.isDeleted
  }

  #kept(offset: number): number {
    return Math.max(offset, this.#view.start)
  }

  async *#leaves(spans: TimeSpan[], range: OffsetRange, choice: SpanChoice): AsyncGenerator<TimeSpan> {
    for (const whole of choice.order ? spans.sort(choice.order) : spans) {
      if (!this.#goesOn) return
      const [from, end] = [Math.max(whole.from, range.from), Math.min(whole.end, range.end)]
      if (from >= end || !choice.mayHave(whole)) continue
      if (whole.parts) yield* this.#leaves(await whole.parts(), { from, end }, choice)
      else if (whole.isUnread) yield* this.#indexed({ from, end }, choice)
      else yield { ...whole, from, end }
    }
  }

  async *#indexed({ end, from }: OffsetRange, choice: SpanChoice): AsyncGenerator<TimeSpan> {
    const { queue } = this.#view
    for (let next = this.#kept(from); next < end && this.#goesOn; next = this.#kept(next)) {
      const [span, { times }] = [new IndexedSpan(next), queue]
      next = await this.#read({ from: next, end }, true, () => {
        const { bytes, count, queueOffset, storeTimestampMs } = record
        span.add(queueOffset + count, bytes + RECORD_WEIGHT, latestMsOf(record), storeTimestampMs)
      })
      span.end = Math.min(next, end)
      const found = { ...span }
      if (span.end > span.from && times === queue.times) this.#store.timeIndex.keep(queue, span)
      if (choice.mayHave(found)) yield found
    }
  }

  /** Calls `onRecord` for the first records of a range, if they are in memory, and else loads them. @returns the next offset */
  async #read({ end, from }: OffsetRange, isWhole: boolean, onRecord: () => void): Promise<number> {
    const { slices } = this.#owner
    const loading = this.#ranges.locate(this.#view, {
      from,
      end,
      bytesMax: Number.POSITIVE_INFINITY,
      isWhole,
    })
    const { bytes, next } = this.#ranges
    for (let at = 0; at < bytes; at += record.bytes) {
      this.#ranges.scanNext(record)
      onRecord()
    }
    await loading
    if (slices.isDue(STEPS_PER_READING)) await slices.pause()
    return next
  }
}
