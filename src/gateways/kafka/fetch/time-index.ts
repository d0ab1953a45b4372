import { STEPS_PER_READING, type WorkSlices } from '../../../base/work-slices.ts'
import type { TopicPolicy } from '../../../broker/retention/topic-policies.ts'
import type { OffsetRange } from '../../../broker/view/queue-source.ts'
import type { QueueView } from '../../../broker/view/queue-view.ts'
import type { RangeReader } from '../../../broker/view/range-reader.ts'
import { BatchAt } from '../../../protocol/batch/batch-layout.ts'
import { recordBatchOf } from '../../../protocol/batch/stored-batch.ts'
import { int64At } from '../../../protocol/bytes/big-endian.ts'
import { ProducerMark } from '../../../protocol/message/producer-mark.ts'
import { PropertyScan } from '../../../protocol/message/property-scan.ts'
import { RecordScan } from '../../../protocol/message/record-scan.ts'
import { timeOf } from '../records/record-time.ts'

/** A block is complete when its messages have this size. A search reads about so much. */
const BLOCK_BYTES = 2 * 1024 * 1024

/** A record that a search has found. */
export interface TimedOffset {
  readonly offset: number
  readonly timestamp: number
}

/** A stored record. A batch has its first offset and its latest time. */
interface TimedRecord extends TimedOffset {
  readonly isBatch: boolean
}

/** The request that searches. */
export interface TimeSearch {
  readonly slices: WorkSlices
  /** If not, the search ends soon, with any result. */
  isWanted(): boolean
}

/** Consecutive offsets of a queue. */
interface Block {
  readonly from: number
  end: number
  bytes: number
  /** No record in it has a later time. Its latest record may have been deleted since. */
  latestMs: number
}

/**
 * Finds records of a queue by their times. Producers set these, so they can be in any order. The index has the
 * latest time of each block of the queue. A search adds the blocks that it needs, and that stays done if the
 * client gives up. It is only in memory.
 */
export class TimeIndex {
  readonly policy: TopicPolicy
  readonly #ranges: RangeReader
  readonly #view: QueueView
  #blocks: Block[] = []
  /** Offsets before this one are in the blocks, or deleted. */
  #end: number
  readonly #from: number

  /** @param from earlier offsets are left out */
  constructor(ranges: RangeReader, view: QueueView, policy: TopicPolicy, from = 0) {
    this.#from = from
    this.#end = from
    this.#ranges = ranges
    this.#view = view
    this.policy = policy
  }

  /** Whether it serves a search from this offset on, and need not read anything before it. */
  reaches(offset: number): boolean {
    return offset >= this.#from && offset <= this.#end
  }

  /**
   * Returns the first record before `end` with this time or a later one.
   * @throws the disk's error
   */
  async firstSince(timeMs: number, end: number, search: TimeSearch): Promise<TimedOffset | undefined> {
    this.#dropDeleted()
    for (let from = 0; from < end && this.#goesOn(search); ) {
      const block = this.#blocks.find((each) => each.end > from && each.latestMs >= timeMs)
      if (!block) {
        from = Math.max(from, this.#end)
        await this.#extend(end, timeMs, search)
        continue
      }
      const range = { from: Math.max(from, block.from), end: Math.min(end, block.end) }
      const found = await this.#latestIn(range, timeMs, search)
      if (found && found.timestamp >= timeMs) return found
      from = range.end
    }
    return undefined
  }

  /**
   * Returns the first of the records before `end` that have the latest time. As in Kafka, no negative time counts.
   * @throws the disk's error
   */
  async latest(end: number, search: TimeSearch): Promise<TimedOffset | undefined> {
    this.#dropDeleted()
    await this.#extend(end, Number.POSITIVE_INFINITY, search)
    let best: TimedOffset | undefined
    // the first block decides, unless its latest record is deleted, or is not before the end
    for (const block of this.#blocks.filter(({ from }) => from < end).sort(byLatest)) {
      if (!isBetter({ offset: block.from, timestamp: block.latestMs }, best) || !this.#goesOn(search)) break
      const found = await this.#latestIn(
        { from: block.from, end: Math.min(end, block.end) },
        block.latestMs,
        search,
      )
      if (found && isBetter(found, best)) best = found
    }
    return best && best.timestamp >= 0 ? best : undefined
  }

  #dropDeleted(): void {
    const start = this.#view.start
    const [first] = this.#blocks
    if (first && first.end <= start) this.#blocks = this.#blocks.filter(({ end }) => end > start)
  }

  #goesOn(search: TimeSearch): boolean {
    return search.isWanted() && !this.#view.queue.isDeleted
  }

  /** Adds offsets up to `end`, or until a record has this time. Concurrent searches share the work. */
  async #extend(end: number, enoughMs: number, search: TimeSearch): Promise<void> {
    while (this.#goesOn(search)) {
      this.#end = Math.max(this.#end, this.#view.start)
      if (this.#end >= end) return
      const loading = this.#read(this.#end, end, true)
      const block = this.#addRead()
      await loading
      if (search.slices.isDue(STEPS_PER_READING)) await search.slices.pause()
      if (block.latestMs >= enoughMs) return
    }
  }

  /** Adds the last read to the last block, or to a new one. */
  #addRead(): Block {
    const { bytes, next } = this.#ranges
    let block = this.#blocks.at(-1)
    if (!block || block.bytes >= BLOCK_BYTES) {
      block = { from: this.#end, end: this.#end, bytes: 0, latestMs: Number.NEGATIVE_INFINITY }
      this.#blocks.push(block)
    }
    block.latestMs = this.#latestRead(block.latestMs, Number.POSITIVE_INFINITY)?.timestamp ?? block.latestMs
    block.bytes += bytes
    block.end = next
    this.#end = next
    return block
  }

  /** Returns the first record of a range that has the time `enoughMs` or a later one, or else its latest. */
  async #latestIn(
    range: OffsetRange,
    enoughMs: number,
    search: TimeSearch,
  ): Promise<TimedOffset | undefined> {
    const stored = await this.#scan(range, enoughMs, search, true)
    if (!stored?.isBatch) return stored
    const rest = { from: Math.max(stored.offset, range.from), end: range.end }
    const wantedMs = Math.min(stored.timestamp, enoughMs)
    const found = await this.#scan(rest, wantedMs, search, false)
    // the latest record of the batch can be outside the range, or deleted
    return found && found.timestamp >= wantedMs ? found : this.#scan(range, enoughMs, search, false)
  }

  /** Like `#latestIn`. With `isWhole` it unpacks no batch. */
  async #scan(
    range: OffsetRange,
    enoughMs: number,
    search: TimeSearch,
    isWhole: boolean,
  ): Promise<TimedRecord | undefined> {
    let latest: TimedRecord | undefined
    for (let next = range.from; this.#goesOn(search); ) {
      next = Math.max(next, this.#view.start)
      if (next >= range.end || (latest && latest.timestamp >= enoughMs)) break
      const loading = this.#read(next, range.end, isWhole)
      next = this.#ranges.next
      latest = this.#latestRead(latest?.timestamp ?? Number.NEGATIVE_INFINITY, enoughMs) ?? latest
      await loading
      if (search.slices.isDue(STEPS_PER_READING)) await search.slices.pause()
    }
    return latest
  }

  #read(from: number, end: number, isWhole: boolean): Promise<void> | undefined {
    return this.#ranges.locate(this.#view, { from, end, bytesMax: BLOCK_BYTES, isWhole })
  }

  /** Like `#latestIn`, for the records of the last read that are later than `afterMs`. */
  #latestRead(afterMs: number, enoughMs: number): TimedRecord | undefined {
    const { bytes } = this.#ranges
    let [offset, timestamp, isBatch] = [-1, afterMs, false]
    for (let at = 0; at < bytes && timestamp < enoughMs; at += scan.bytes) {
      this.#ranges.scanNext(scan)
      const batch = scan.isBatch && recordBatchOf(scan)
      const timeMs = batch ? int64At(batch, BatchAt.MAX_TIME) : timeOf(scan, this.policy)
      // the marker of a transaction has the broker's time, and no consumer sees it
      if (timeMs <= timestamp || isMarker(scan)) continue
      offset = scan.queueOffset
      timestamp = timeMs
      isBatch = scan.isBatch
    }
    return offset < 0 ? undefined : { offset, timestamp, isBatch }
  }
}

const scan = new RecordScan()
const properties = new PropertyScan()
const mark = new ProducerMark()

function isMarker({ bodyAt, bodyEnd, buffer, propertiesAt, propertiesEnd }: RecordScan): boolean {
  if (bodyEnd > bodyAt) return false
  properties.read(buffer, propertiesAt, propertiesEnd)
  return mark.read(properties) && mark.isMarker
}

function isBetter(one: TimedOffset, other: TimedOffset | undefined): boolean {
  if (!other) return true
  return one.timestamp > other.timestamp || (one.timestamp === other.timestamp && one.offset < other.offset)
}

function byLatest(one: Block, other: Block): number {
  return one.latestMs === other.latestMs ? one.from - other.from : other.latestMs - one.latestMs
}
