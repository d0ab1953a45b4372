import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../../../base/work-slices.ts'
import { countOf, type IdRanges, pushRange } from '../../../../broker/queues/model/id-ranges.ts'
import { copyFilterOf } from '../../../../broker/topics/retries/copy-filter.ts'
import { SMALL_ITEM_BYTES } from '../../../../transport/memory-budget.ts'
import { BatchMemory } from '../fetch/batch-memory.ts'
import { QUOTA_COUNT_MAX, RESPONSE_BYTES_MAX } from '../fetch/fetch-reader.ts'
import type { GroupSettings } from '../groups/group-configs.ts'
import type { KafkaConnection } from '../kafka-connection.ts'
import { AcquireMode, type ShareFetchRequest } from './share-api.ts'
import { pushCounted } from './share-cursor.ts'
import type { SharePartition } from './share-partition.ts'
import type { LedPartition, ShareParts } from './share-parts.ts'
import type { ShareSession } from './share-sessions.ts'
import { type SharedBatch, SharedBatches } from './shared-batches.ts'

/** The most messages that `RangeReader` returns at once. */
const READ_COUNT_MAX = 1024

/** A partition of a ShareFetch, with the records that the fetch has acquired from it. */
export interface AcquisitionSource extends LedPartition {
  readonly shared: SharePartition
  readonly records: Buffer[]
  /** The acquired offset ranges as flat triples: `from, end, deliveryCount, from, ...`. */
  readonly acquired: number[]
  /** The offset after the batches collected so far. Clients require batches in ascending order. */
  recordsEnd: number
  /** Offsets to read per requested record. It doubles while reads find offsets without records. */
  stretch: number
  needsSingles: boolean
}

interface AcquisitionContext {
  readonly session: ShareSession
  readonly connection: KafkaConnection
  readonly request: ShareFetchRequest
  readonly settings: GroupSettings
}

/** Reads and locks the records of one ShareFetch response. Records are locked in the turn in which they are read. */
export class Acquisition {
  count = 0
  /** Set when a limit is reached, or by the fetch to stop the acquisition. */
  isOver = false
  readonly #parts: ShareParts
  readonly #context: AcquisitionContext
  readonly #memory: BatchMemory
  readonly #slices: WorkSlices
  /** Bytes written so far, including batches that will not be sent. */
  #bytes = 0

  constructor(parts: ShareParts, order: AcquisitionContext) {
    this.#parts = parts
    this.#context = order
    this.#memory = new BatchMemory(order.connection.output)
    this.#slices = new WorkSlices(parts.broker.host.clock, Number.POSITIVE_INFINITY)
  }

  /** Returns the time until the quotas allow reading a topic; 0 if they do now. */
  quotaWaitMs({ topic }: LedPartition): number {
    const {
      connection: { caller },
      session: { group },
    } = this.#context
    return caller.hasQuota('pull') ? caller.quotaWaitMs('pull', [{ topic: topic.name, group }]) : 0
  }

  /**
   * Moves the cursor to the current bounds of its queue.
   * @returns how many offsets can be acquired
   * @throws the disk's error
   */
  countAcquirable({ recordsEnd, shared, view }: AcquisitionSource): number {
    const { cursor } = shared
    if (!shared.isCurrent) return 0
    const { end, start } = view
    cursor.extend(end)
    if (cursor.skipTo(start)) shared.store()
    if (cursor.head >= end || cursor.head < recordsEnd) return 0
    return Math.max(Math.min(cursor.readyCount, this.#context.settings.locksMax - cursor.lockedCount), 0)
  }

  /** Reads and locks records of one partition until a limit is reached. @throws the disk's error */
  async acquireFrom(source: AcquisitionSource): Promise<void> {
    while (!this.isOver && this.quotaWaitMs(source) === 0) {
      const wanted = Math.min(this.countAcquirable(source), this.#context.request.maxRecords - this.count)
      if (wanted <= 0 || source.view.loadRemote(source.shared.cursor.head)) return
      const result = this.#read(source, wanted)
      if (result === false) return
      if (result !== true) await result
      else if (this.#slices.isDue(STEPS_PER_CLOCK_READ)) await this.#slices.pause()
    }
  }

  /** Frees the batch memory. Called after the response is encoded. */
  release(): void {
    this.#memory.release()
    this.#bytes = 0
  }

  /** Reads and locks once. @returns whether it made progress; a promise if the records are not in memory */
  #read(source: AcquisitionSource, wanted: number): Promise<void> | boolean {
    const {
      quotas,
      retryOwners,
      views: { ranges },
    } = this.#parts.broker
    const { shared, topic, view } = source
    const { cursor } = shared
    const from = cursor.head
    const countMax = Math.min(wanted, quotas.has('pull') ? QUOTA_COUNT_MAX : READ_COUNT_MAX)
    const filter = copyFilterOf(retryOwners, this.#context.connection.caller, {
      topic: topic.name,
      use: 'consume',
    })
    const isWhole = !filter && !source.needsSingles
    const end = Math.min(view.end, from + cursor.spanOf(countMax) * source.stretch)
    const loading = ranges.locate(view, {
      from,
      end,
      bytesMax: Math.max(this.#leftBytes, 1),
      countMax,
      filter,
      isWhole,
    })
    if (loading) {
      if (cursor.skipTo(ranges.next)) shared.store()
      return loading
    }
    this.#lock(source, this.#write(source, from))
    // Free the memory if nothing was acquired, so that a long aborted transaction does not fill it.
    if (this.count === 0) this.release()
    else if (this.#leftBytes <= 0 || this.count >= this.#context.request.maxRecords) this.isOver = true
    return cursor.head > from || (isWhole && source.needsSingles)
  }

  get #leftBytes(): number {
    const { connection, request } = this.#context
    return (
      Math.min(request.maxBytes, connection.room?.isTight ? SMALL_ITEM_BYTES : RESPONSE_BYTES_MAX) -
      this.#bytes
    )
  }

  /** Encodes the records just read. @returns batches with all records from `from` to `end` */
  #write(source: AcquisitionSource, from: number): { batches: SharedBatch[]; end: number } {
    const { broker, writer } = this.#parts
    const { ranges } = broker.views
    const target = new SharedBatches(broker, source.view, from)
    const bytesMax = this.#leftBytes
    // The first record ignores the limit, so that a consumer can get past an oversized record.
    const firstBytesMax = this.count === 0 ? Number.POSITIVE_INFINITY : bytesMax
    writer.write(ranges, target, this.#memory, { bytesMax, firstBytesMax, allowsZstd: true })
    this.#bytes += target.bytes
    source.needsSingles ||= writer.needsSingles
    const isCut = writer.consumedBytes < ranges.bytes
    if (isCut && !writer.needsSingles) this.#bytes = Number.POSITIVE_INFINITY
    return {
      batches: target.split(this.#context.settings.readsCommitted),
      end: isCut ? target.writtenEnd : ranges.next,
    }
  }

  /** Locks the available records of a read, and marks the offsets without records between them as finished. */
  #lock(source: AcquisitionSource, { batches, end }: { batches: SharedBatch[]; end: number }): void {
    const { session, settings } = this.#context
    const { shared } = source
    const { cursor } = shared
    const openBefore = cursor.readyCount + cursor.lockedCount
    const taken: IdRanges = []
    let bytes = 0
    const isThrough = batches.every((batch) => {
      const { count } = this
      const isComplete = this.#acquireBatch(source, batch, taken)
      if (this.count === count) return isComplete
      source.records.push(batch.bytes)
      source.recordsEnd = batch.end
      bytes += batch.bytes.length
      return isComplete
    })
    if (isThrough) cursor.skipTo(end)
    cursor.lock(session, taken, this.#parts.broker.host.clock.monoMs() + settings.lockMs)
    const hasSkipped = cursor.readyCount + cursor.lockedCount < openBefore
    source.stretch = hasSkipped ? 2 * source.stretch : 1
    if (taken.length > 0) this.#recordDelivery(source, taken, bytes)
    if (hasSkipped) shared.store()
  }

  /** Acquires a batch's available records. @returns false if a limit left one of them unacquired */
  #acquireBatch(
    { acquired, shared: { cursor } }: AcquisitionSource,
    { offsets }: SharedBatch,
    taken: IdRanges,
  ): boolean {
    const { request, settings } = this.#context
    const takesAll = request.acquireMode === AcquireMode.BATCH_OPTIMIZED && this.count < request.maxRecords
    const countMax = Math.min(
      this.count + settings.locksMax - cursor.lockedCount,
      takesAll ? Number.POSITIVE_INFINITY : request.maxRecords,
    )
    for (let at = 0; at < offsets.length; at += 2) {
      cursor.skipTo(offsets[at] as number)
      for (let offset = cursor.head; offset < (offsets[at + 1] as number); offset = cursor.head) {
        const deliveryCount = cursor.failedDeliveriesOf(offset) + 1
        if (this.count >= countMax || !this.#mayAddRecord(deliveryCount)) return false
        pushRange(taken, cursor.takeHead(), offset + 1)
        pushCounted(acquired, offset, deliveryCount)
        this.count++
      }
    }
    return true
  }

  /** A record on its last delivery attempt is sent alone, so a poison record does not use up others' attempts. */
  #mayAddRecord(deliveryCount: number): boolean {
    if (deliveryCount >= this.#context.settings.deliveriesMax) this.isOver = true
    return !this.isOver || this.count === 0
  }

  #recordDelivery({ shared, topic }: AcquisitionSource, taken: IdRanges, bytes: number): void {
    const { counters, stats } = this.#parts.broker
    const { connection, session } = this.#context
    const { offsets, queue } = shared
    const count = countOf(taken)
    session.trackLocks(shared)
    counters.fetched += count
    connection.caller.chargeRead(count, bytes)
    offsets.recordPull(queue.queueId, Math.max(taken.at(-1) ?? 0, offsets.lastPullOffset(queue.queueId)))
    stats.fetched(topic, offsets, queue.queueId, count, bytes)
  }
}
