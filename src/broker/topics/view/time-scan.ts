import { STEPS_PER_CLOCK_READ, type WorkSlices } from '../../../base/work-slices.ts'
import { latestMsOf } from '../../../protocol/batch/latest-time.ts'
import { RecordScan } from '../../../protocol/message/record-scan.ts'
import { IndexedSpan, RECORD_WEIGHT } from '../../../store/consume-queue/queue-times.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import { type TimeSpan, TimeSpans } from '../../../store/read/time-spans.ts'
import type { OffsetRange } from './queue-source.ts'
import type { QueueView } from './queue-view.ts'
import type { RangeReader } from './range-reader.ts'

// Re-exported, so that gateways need not import the store.
export type { TimeSpan }

/** The request or job on whose behalf a time search runs. */
export interface SearchOwner {
  readonly slices: WorkSlices
  /** Whether the result is still needed. If not, the search ends soon, with an arbitrary result. */
  isWanted(): boolean
}

/** Selects the time spans that a search reads, and their order. Default order: by offset. */
export interface SpanSelector {
  mayHave(span: TimeSpan): boolean
  order?(one: TimeSpan, other: TimeSpan): number
}

const record = new RecordScan()

/**
 * Reads the parts of a queue that can have records with certain timestamps. Producers set the timestamps, so they can
 * be in any order. All methods throw the disk's error, and MqError busy.
 */
export class TimeScan {
  readonly #store: MessageStore
  readonly #ranges: RangeReader
  readonly #view: QueueView
  readonly #owner: SearchOwner

  /** @param view a view that hides no records */
  constructor(store: MessageStore, ranges: RangeReader, view: QueueView, owner: SearchOwner) {
    this.#store = store
    this.#ranges = ranges
    this.#view = view
    this.#owner = owner
  }

  /** Yields the selected time spans of the finest level before offset `end`. Adds missing ones to the time index. */
  spans(end: number, choice: SpanSelector): AsyncGenerator<TimeSpan> {
    const range = { from: this.#view.start, end }
    return this.#leafSpans(new TimeSpans(this.#store, this.#view.queue).of(range), range, choice)
  }

  /**
   * Calls `visit` for each record of a range until it returns true.
   * @param isWhole whether batches are passed unsplit, as stored
   */
  async records(range: OffsetRange, isWhole: boolean, visit: (record: RecordScan) => boolean): Promise<void> {
    let isDone = false
    const each = (): void => {
      isDone ||= visit(record)
    }
    for (let from = this.#clampToStart(range.from); from < range.end && !isDone && this.#shouldContinue; )
      from = this.#clampToStart(await this.#read({ from, end: range.end }, isWhole, each))
  }

  get #shouldContinue(): boolean {
    return this.#owner.isWanted() && !this.#view.queue.isDeleted
  }

  #clampToStart(offset: number): number {
    return Math.max(offset, this.#view.start)
  }

  async *#leafSpans(spans: TimeSpan[], range: OffsetRange, choice: SpanSelector): AsyncGenerator<TimeSpan> {
    for (const whole of choice.order ? spans.sort(choice.order) : spans) {
      if (!this.#shouldContinue) return
      const [from, end] = [Math.max(whole.from, range.from), Math.min(whole.end, range.end)]
      if (from >= end || !choice.mayHave(whole)) continue
      if (whole.parts) yield* this.#leafSpans(await whole.parts(), { from, end }, choice)
      else if (whole.isUnread) yield* this.#indexAndYieldSpans({ from, end }, choice)
      else yield { ...whole, from, end }
    }
  }

  async *#indexAndYieldSpans({ end, from }: OffsetRange, choice: SpanSelector): AsyncGenerator<TimeSpan> {
    const { queue } = this.#view
    for (
      let next = this.#clampToStart(from);
      next < end && this.#shouldContinue;
      next = this.#clampToStart(next)
    ) {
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
    if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
    return next
  }
}
