import { STEPS_PER_READING, WorkSlices } from '../../../../base/work-slices.ts'
import { countOf, pushRun, type Runs } from '../../../../broker/queues/model/runs.ts'
import { copyFilterOf } from '../../../../broker/topics/retries/copy-filter.ts'
import { SMALL_ITEM_BYTES } from '../../../../transport/memory-budget.ts'
import { BatchMemory } from '../fetch/batch-memory.ts'
import { QUOTA_COUNT_MAX, RESPONSE_BYTES_MAX } from '../fetch/gathering.ts'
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

/** A partition of a fetch, with what the fetch has acquired there. */
export interface Source extends LedPartition {
  readonly shared: SharePartition
  readonly records: Buffer[]
  /** `from, end, deliveryCount, from, ...` */
  readonly acquired: number[]
  /** Offset after `records`. Clients require batches in ascending order. */
  recordsEnd: number
  /** Offsets that a read covers for each wanted record. It grows in gaps. */
  stretch: number
  needsSingles: boolean
}

interface Order {
  readonly session: ShareSession
  readonly connection: KafkaConnection
  readonly request: ShareFetchRequest
  readonly settings: GroupSettings
}

/** Reads and locks the records of one response. A read and its locks are in one turn, so no record is read in vain. */
export class Acquisition {
  count = 0
  /** Set at a limit, and by the owner to end it. */
  isOver = false
  readonly #parts: ShareParts
  readonly #order: Order
  readonly #memory: BatchMemory
  readonly #slices: WorkSlices
  /** With the batches that are not sent. */
  #bytes = 0

  constructor(parts: ShareParts, order: Order) {
    this.#parts = parts
    this.#order = order
    this.#memory = new BatchMemory(order.connection.output)
    this.#slices = new WorkSlices(parts.broker.host.clock, Number.POSITIVE_INFINITY)
  }

  /** Returns the time until the quotas allow to read a topic; 0 if they do now. */
  quotaWaitMs({ topic }: LedPartition): number {
    const {
      connection: { caller },
      session: { group },
    } = this.#order
    return caller.isLimited('pull') ? caller.quotaWaitMs('pull', [{ topic: topic.name, group }]) : 0
  }

  /**
   * Moves the cursor to the present bounds of its queue.
   * @returns how many offsets can be acquired
   * @throws the disk's error
   */
  survey({ recordsEnd, shared, view }: Source): number {
    const { cursor } = shared
    if (!shared.isCurrent) return 0
    const { end, start } = view
    cursor.extend(end)
    if (cursor.skipTo(start)) shared.store()
    if (cursor.head >= end || cursor.head < recordsEnd) return 0
    return Math.max(Math.min(cursor.readyCount, this.#order.settings.locksMax - cursor.lockedCount), 0)
  }

  /** @throws the disk's error */
  async takeFrom(source: Source): Promise<void> {
    while (!this.isOver && this.quotaWaitMs(source) === 0) {
      const wanted = Math.min(this.survey(source), this.#order.request.maxRecords - this.count)
      if (wanted <= 0 || source.view.loadRemote(source.shared.cursor.head)) return
      const result = this.#read(source, wanted)
      if (result === false) return
      if (result !== true) await result
      else if (this.#slices.isDue(STEPS_PER_READING)) await this.#slices.pause()
    }
  }

  /** Called when the response is encoded. */
  release(): void {
    this.#memory.release()
    this.#bytes = 0
  }

  /** @returns whether it has made progress; a promise if the records are not in memory */
  #read(source: Source, wanted: number): Promise<void> | boolean {
    const {
      quotas,
      retryOwners,
      views: { ranges },
    } = this.#parts.broker
    const { shared, topic, view } = source
    const { cursor } = shared
    const from = cursor.head
    const countMax = Math.min(wanted, quotas.has('pull') ? QUOTA_COUNT_MAX : READ_COUNT_MAX)
    const filter = copyFilterOf(retryOwners, this.#order.connection.caller, {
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
    // a long aborted transaction must not fill the memory
    if (this.count === 0) this.release()
    else if (this.#leftBytes <= 0 || this.count >= this.#order.request.maxRecords) this.isOver = true
    return cursor.head > from || (isWhole && source.needsSingles)
  }

  get #leftBytes(): number {
    const { connection, request } = this.#order
    return (
      Math.min(request.maxBytes, connection.room?.isTight ? SMALL_ITEM_BYTES : RESPONSE_BYTES_MAX) -
      this.#bytes
    )
  }

  /** @returns batches with all records from `from` to `end` */
  #write(source: Source, from: number): { batches: SharedBatch[]; end: number } {
    const { broker, writer } = this.#parts
    const { ranges } = broker.views
    const target = new SharedBatches(broker, source.view, from)
    const bytesMax = this.#leftBytes
    // a consumer must get past a record that is larger than its limit
    const firstBytesMax = this.count === 0 ? Number.POSITIVE_INFINITY : bytesMax
    writer.write(ranges, target, this.#memory, { bytesMax, firstBytesMax, allowsZstd: true })
    this.#bytes += target.bytes
    source.needsSingles ||= writer.needsSingles
    const isCut = writer.takenBytes < ranges.bytes
    if (isCut && !writer.needsSingles) this.#bytes = Number.POSITIVE_INFINITY
    return {
      batches: target.split(this.#order.settings.readsCommitted),
      end: isCut ? target.writtenEnd : ranges.next,
    }
  }

  /** Takes the available records of a read, and finishes the offsets between them. */
  #lock(source: Source, { batches, end }: { batches: SharedBatch[]; end: number }): void {
    const { session, settings } = this.#order
    const { shared } = source
    const { cursor } = shared
    const openBefore = cursor.readyCount + cursor.lockedCount
    const taken: Runs = []
    let bytes = 0
    const isThrough = batches.every((batch) => {
      const { count } = this
      const isComplete = this.#takeBatch(source, batch, taken)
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
    if (taken.length > 0) this.#noteDelivered(source, taken, bytes)
    if (hasSkipped) shared.store()
  }

  /** @returns false if a limit has left a record of the batch available */
  #takeBatch({ acquired, shared: { cursor } }: Source, { offsets }: SharedBatch, taken: Runs): boolean {
    const { request, settings } = this.#order
    const takesAll = request.acquireMode === AcquireMode.BATCH_OPTIMIZED && this.count < request.maxRecords
    const countMax = Math.min(
      this.count + settings.locksMax - cursor.lockedCount,
      takesAll ? Number.POSITIVE_INFINITY : request.maxRecords,
    )
    for (let at = 0; at < offsets.length; at += 2) {
      cursor.skipTo(offsets[at] as number)
      for (let offset = cursor.head; offset < (offsets[at + 1] as number); offset = cursor.head) {
        const deliveryCount = cursor.returnsOf(offset) + 1
        if (this.count >= countMax || !this.#admits(deliveryCount)) return false
        pushRun(taken, cursor.take(), offset + 1)
        pushCounted(acquired, offset, deliveryCount)
        this.count++
      }
    }
    return true
  }

  /** A last attempt is alone in its response. Otherwise a record that crashes consumers would take its neighbours with it. */
  #admits(deliveryCount: number): boolean {
    if (deliveryCount >= this.#order.settings.deliveriesMax) this.isOver = true
    return !this.isOver || this.count === 0
  }

  #noteDelivered({ shared, topic }: Source, taken: Runs, bytes: number): void {
    const { counters, stats } = this.#parts.broker
    const { connection, session } = this.#order
    const { offsets, queue } = shared
    const count = countOf(taken)
    session.holds(shared)
    counters.fetched += count
    connection.caller.chargeRead(count, bytes)
    offsets.notePull(queue.queueId, Math.max(taken.at(-1) ?? 0, offsets.pulled(queue.queueId)))
    stats.fetched(topic, offsets, queue.queueId, count, bytes)
  }
}
