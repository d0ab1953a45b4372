import type { Broker } from '../../../../broker/broker.ts'
import { hasAppendTimeAt, type TopicPolicy } from '../../../../broker/retention/topic-policies.ts'
import type { OffsetRange } from '../../../../broker/topics/view/queue-source.ts'
import type { ConsumeQueue } from '../../../../broker/topics/view/queue-view.ts'
import { type SearchOwner, TimeScan, type TimeSpan } from '../../../../broker/topics/view/time-scan.ts'
import { isMarker, latestMsOf } from '../../../../protocol/batch/latest-time.ts'
import { recordBatchOf } from '../../../../protocol/batch/stored-batch.ts'
import { NO_TIME, timeOf } from '../records/record-time.ts'

/** The offset and time of a record that a search has found. */
export interface TimedOffset {
  readonly offset: number
  readonly timestamp: number
}

/** A stored message or batch. For a batch, the fields are its first offset and its latest time. */
interface TimedRecord extends TimedOffset {
  readonly isBatch: boolean
}

/** Finds a partition's records by their Kafka timestamps. The methods throw like those of `TimeScan`. */
export class TimeSearch {
  readonly #scan: TimeScan
  readonly #policy: TopicPolicy
  readonly #queueId: number

  constructor({ policies, store, views }: Broker, queue: ConsumeQueue, owner: SearchOwner) {
    this.#scan = new TimeScan(store, views.ranges, views.of(queue, 'topic', 'uncommitted'), owner)
    this.#policy = policies.of(queue.topic)
    this.#queueId = queue.queueId
  }

  /** Returns the first record before `end` with this time or a later one. */
  async firstSince(timeMs: number, end: number): Promise<TimedOffset | undefined> {
    for await (const span of this.#scan.spans(end, {
      mayHave: (each) => this.#latestPossibleTime(each) >= timeMs,
    })) {
      const found = await this.#latestIn(span, timeMs)
      if (found && found.timestamp >= timeMs) return { offset: found.offset, timestamp: found.timestamp }
    }
    return undefined
  }

  /** Returns the first record with the highest timestamp before offset `end`. Negative times are ignored. */
  async latest(end: number): Promise<TimedOffset | undefined> {
    let best: TimedOffset = { offset: -1, timestamp: NO_TIME }
    // Search the offset span with the highest timestamp first. Others matter if its record is deleted or after `end`.
    const spans = this.#scan.spans(end, {
      mayHave: (span) =>
        isLatestSoFar({ offset: span.from, timestamp: this.#latestPossibleTime(span) }, best),
      order: (one, other) =>
        Math.sign(this.#latestPossibleTime(other) - this.#latestPossibleTime(one)) || one.from - other.from,
    })
    for await (const span of spans) {
      const found = await this.#latestIn(span, this.#latestPossibleTime(span))
      if (found && isLatestSoFar(found, best)) best = { offset: found.offset, timestamp: found.timestamp }
    }
    return best.offset < 0 ? undefined : best
  }

  /** An upper bound for the timestamps of a span's records. */
  #latestPossibleTime({ end, from, lastStoredMs, latestMs }: TimeSpan): number {
    const switches = this.#policy.timeSwitches.get(this.#queueId)
    const hasAppendTime =
      hasAppendTimeAt(this.#policy, this.#queueId, from) || switches?.some((at) => at > from && at < end)
    return hasAppendTime ? Math.max(latestMs, lastStoredMs) : latestMs
  }

  /** Returns a range's first record with a timestamp of at least `enoughMs`, or else the one with the highest. */
  async #latestIn(range: OffsetRange, enoughMs: number): Promise<TimedOffset | undefined> {
    const stored = await this.#latestStored(range, enoughMs, true)
    if (!stored?.isBatch) return stored
    const rest = { from: Math.max(stored.offset, range.from), end: range.end }
    const wantedMs = Math.min(stored.timestamp, enoughMs)
    const found = await this.#latestStored(rest, wantedMs, false)
    // Search the whole range again if the batch's latest record is outside the range, or deleted.
    return found && found.timestamp >= wantedMs ? found : this.#latestStored(range, enoughMs, false)
  }

  /** Scans a range for the highest timestamp, up to `enoughMs`. With `isWhole`, stored batches are not unpacked. */
  async #latestStored(
    range: OffsetRange,
    enoughMs: number,
    isWhole: boolean,
  ): Promise<TimedRecord | undefined> {
    let [offset, timestamp, isBatch] = [-1, Number.NEGATIVE_INFINITY, false]
    await this.#scan.records(range, isWhole, (record) => {
      const timeMs =
        record.isBatch && recordBatchOf(record) ? latestMsOf(record) : timeOf(record, this.#policy)
      // Skip transaction markers: they have the broker's time, and no consumer sees them.
      if (timeMs <= timestamp || isMarker(record)) return false
      offset = record.queueOffset
      timestamp = timeMs
      isBatch = record.isBatch
      return timeMs >= enoughMs
    })
    return offset < 0 ? undefined : { offset, timestamp, isBatch }
  }
}

function isLatestSoFar(one: TimedOffset, other: TimedOffset): boolean {
  return one.timestamp > other.timestamp || (one.timestamp === other.timestamp && one.offset < other.offset)
}
