import type { BatchMessages } from '../../protocol/batch/batch-messages.ts'
import { int32At, int64At } from '../../protocol/bytes/big-endian.ts'
import { PropertyScan } from '../../protocol/message/property-scan.ts'
import { type RecordScan, recordsIn, storedLogOffsetOf } from '../../protocol/message/record-scan.ts'
import type { LogReader } from '../commit-log/log-reader.ts'
import { SEPARATE_READ_BYTES_MIN } from '../commit-log/read-density.ts'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import { ANY_TAG, CQ_ENTRY_BYTES, endOf, type QueueEntry } from '../consume-queue/queue-entry.ts'
import type { QueueReads } from '../consume-queue/queue-reads.ts'
import { tagsHashOf } from '../consume-queue/tags-code.ts'
import type { SliceList } from '../files/slice-list.ts'
import type { BatchCache } from './batch-cache.ts'
import { BatchReading } from './batch-reading.ts'
import { EntryReading, type EntryReadingParts } from './entry-reading.ts'
import type { ReadLimits } from './read-limits.ts'
import type { ReadRequest, ReadStatus, RecordBlock } from './read-request.ts'
import { isOutOfTime, ReadSelection } from './read-selection.ts'
import type { SealedRecords } from './sealed-records.ts'

/** Minimum number of queue entries that one read may scan, as in RocketMQ: 16,000 bytes of 20-byte entries. */
const SCAN_ENTRIES_MIN = 800

/** A read from segments ends when its filter has rejected this many bytes. */
const SKIPPED_BYTES_MAX = 256 * 1024

const ONE_RECORD: ReadRequest = { queueOffset: 0, countMax: 1, bytesMax: 0, filter: undefined, isWhole: true }

const properties = new PropertyScan()

interface Parts extends EntryReadingParts {
  readonly sealed: SealedRecords
  readonly batches: BatchCache
  readonly limits: ReadLimits
}

/**
 * Reads messages of a queue as slices of memory. Its result is valid until the next read, which may be in the same
 * turn, so callers copy the slices at once. A store has one shared instance.
 */
export class MessageReader {
  status: ReadStatus = 'FOUND'
  nextBeginOffset = 0
  minOffset = 0
  maxOffset = 0
  readonly slices: SliceList
  readonly #selection: ReadSelection
  readonly #records: EntryReading
  readonly #entries: QueueReads
  readonly #log: LogReader
  readonly #sealed: SealedRecords
  readonly #batches: BatchReading
  readonly #limits: ReadLimits
  readonly #logEnd: () => number
  /** Log offset of the last message that the last read has looked at; -1: none. */
  #lastExaminedAt = -1

  constructor(parts: Parts) {
    this.#selection = new ReadSelection(parts.limits, parts.logEnd)
    this.slices = this.#selection.slices
    this.#records = new EntryReading(parts, this.#selection)
    this.#entries = parts.queues.reads
    this.#log = parts.log
    this.#sealed = parts.sealed
    this.#batches = new BatchReading(parts.batches, parts.log)
    this.#limits = parts.limits
    this.#logEnd = parts.logEnd
  }

  /** Number of messages that the last read has found. */
  get count(): number {
    return this.#selection.count
  }

  /** Whether the last read ended so far from the end of the log that its messages are hardly in memory any more. */
  get isFarBehind(): boolean {
    return this.distanceBytes > this.#limits.hotDistanceBytes
  }

  /** Distance from the last message that the last read has looked at to the end of the log; 0 if there was none. */
  get distanceBytes(): number {
    return this.#lastExaminedAt < 0 ? 0 : this.#logEnd() - this.#lastExaminedAt
  }

  /**
   * Reads messages. The result is in `status` and the other fields.
   * @param end overrides the queue's end offset for this read
   * @param start overrides its start offset. Offsets from there to `localStart` need `readBlock`
   */
  read(queue: ConsumeQueue, request: ReadRequest, end?: number, start?: number): ReadStatus {
    this.#log.begin(request.sharedRange)
    this.#begin(start ?? queue.localStart, end ?? queue.maxOffset)
    this.status = this.#statusOf(request.queueOffset, queue.nextOffset)
    if (this.status !== 'FOUND') return this.status
    if (request.queueOffset < queue.sealedEnd && !request.isFromLog) this.#collectFromSegments(queue, request)
    else this.#collectFromLog(queue, request)
    return this.status
  }

  /**
   * Log offset of a message's record, as a hint for planning reads.
   * @returns -1 if its entry is not in memory; infinity if the record is not read from blocks of the log
   */
  smallRecordAt(queue: ConsumeQueue, queueOffset: number): number {
    const isInLog = queueOffset >= Math.max(queue.sealedEnd, queue.logStart) && queueOffset < queue.maxOffset
    if (!isInLog) return Number.POSITIVE_INFINITY
    const entries = this.#entries
    if (!entries.find(queue, queueOffset)) return -1
    const { foundAt, foundBuffer } = entries
    const isSmall = int32At(foundBuffer, foundAt + 8) < SEPARATE_READ_BYTES_MIN
    return isSmall ? int64At(foundBuffer, foundAt) : Number.POSITIVE_INFINITY
  }

  /**
   * Reads messages from a block of records, for an offset that the log no longer has.
   * @param block the records around that offset or, if they are not in memory, the function that `load` must call
   */
  readBlock(
    block: RecordBlock | (() => Promise<void>),
    request: ReadRequest,
    bounds: { readonly start: number; readonly end: number },
  ): ReadStatus {
    this.#begin(bounds.start, bounds.end)
    this.status = 'FOUND'
    if (typeof block === 'function') {
      this.#selection.load = block
      this.#finish(request.queueOffset)
    } else this.#finish(this.#addBlock(block, request))
    return this.status
  }

  /**
   * Loads into memory what the last read lacked, after status 'loading'.
   * @throws the disk's error
   */
  async load(): Promise<void> {
    await this.#selection.load?.()
  }

  #begin(start: number, end: number): void {
    this.#selection.clear()
    this.#records.begin()
    this.#batches.begin()
    this.#lastExaminedAt = -1
    this.minOffset = start
    this.maxOffset = end
  }

  /** Adds a block's messages to the result. @returns the offset of the first message that was not added */
  #addBlock({ next, records }: RecordBlock, request: ReadRequest): number {
    this.#selection.setLimits(request)
    for (const record of recordsIn(records)) {
      if (record.queueOffset >= this.maxOffset) break
      if (endOf(record) <= request.queueOffset) continue
      const taken = this.#addBlockRecord(record, request)
      if (taken < endOf(record)) return taken
    }
    return Math.min(next, this.maxOffset)
  }

  /** Adds the messages of one record of a block. @returns the offset of the first message that was not added */
  #addBlockRecord(record: RecordScan, request: ReadRequest): number {
    const { slices } = this
    const { at, buffer, bytes, isBatch } = record
    const from = Math.max(record.queueOffset, request.queueOffset)
    if (isBatch && !request.isWhole) {
      const batch = this.#mayUnpack(this.#selection.hotFrom) && this.#batches.unpack(record)
      return batch ? this.#addBatchMessages(batch, from, this.#selection.hotFrom, request) : from
    }
    if (!isBatch && !mayMatch(request, buffer, record)) return endOf(record)
    // Apply the read limits for recent (hot) messages, because the block is already in memory.
    if (!this.#selection.hasRoom(this.#selection.hotFrom, bytes) || isOutOfTime(request)) return from
    const { count, bytes: bytesBefore, lastEnd } = slices
    slices.add(buffer, at, at + bytes)
    if (this.#selection.lastRecordPassesFilter(request, bytes)) this.#selection.count++
    else slices.cutTo(count, lastEnd, bytesBefore)
    return endOf(record)
  }

  /** Checks an offset against the queue's bounds. `appendedEnd` is the queue's end including unconfirmed messages. */
  #statusOf(offset: number, appendedEnd: number): ReadStatus {
    this.nextBeginOffset = offset
    // A slave can confirm a message before its master does, so a consumer can be slightly ahead. Let it wait.
    if (offset > this.maxOffset && offset <= appendedEnd) return 'OFFSET_OVERFLOW_ONE'
    if (this.maxOffset === 0) {
      this.nextBeginOffset = 0
      return 'NO_MESSAGE_IN_QUEUE'
    }
    if (offset < this.minOffset) {
      this.nextBeginOffset = this.minOffset
      return 'OFFSET_TOO_SMALL'
    }
    if (offset === this.maxOffset) return 'OFFSET_OVERFLOW_ONE'
    if (offset > this.maxOffset) {
      this.nextBeginOffset = this.maxOffset
      return 'OFFSET_OVERFLOW_BADLY'
    }
    return 'FOUND'
  }

  #collectFromSegments(queue: ConsumeQueue, request: ReadRequest): void {
    const { budget, bytesMax, countMax, filter, isWhole, queueOffset } = request
    const { maxOffset } = this
    const { reads } = this.#sealed
    const end = Math.min(queue.sealedEnd, maxOffset)
    let offset = queueOffset
    for (let seenBytes = 0; offset < end && seenBytes - this.slices.bytes < SKIPPED_BYTES_MAX; ) {
      const block = reads.blockInMemory(queue, offset, end)
      if (!block && offset === queueOffset)
        this.#selection.load = () =>
          reads.load(queue, queueOffset, { bytesMax, countMax: isWhole ? end : countMax })
      if (!block) break
      if (block.records.length > 0) this.#lastExaminedAt = storedLogOffsetOf(block.records)
      // Limit the read to this block's offsets, because a run can begin and end inside a batch.
      this.maxOffset = block.next
      offset = this.#addBlock(block, {
        queueOffset: block.from,
        bytesMax,
        countMax,
        filter,
        isWhole,
        ...(budget && { budget }),
      })
      this.maxOffset = maxOffset
      if (offset < block.next) break
      seenBytes += block.records.length
    }
    this.#finish(offset)
  }

  #collectFromLog(queue: ConsumeQueue, request: ReadRequest): void {
    let entriesLeft = Math.max(SCAN_ENTRIES_MIN, request.countMax)
    let offset = request.queueOffset
    let isOpen = true
    while (isOpen && entriesLeft > 0 && offset < this.maxOffset) {
      if (!this.#entries.find(queue, offset) && !this.#entries.findQuickly(queue, offset)) {
        this.#loadEntries(queue, offset)
        break
      }
      this.#records.areTagsUnverified =
        request.filter !== undefined && !this.#entries.verifyFound(queue, offset)
      const end = Math.min(this.maxOffset, offset + Math.min(entriesLeft, this.#entries.foundCount))
      const { foundAt, foundBuffer, foundSpan } = this.#entries
      if (foundSpan?.tagsCode === ANY_TAG && !request.isWhole) {
        const next = this.#addBatch(queue, foundSpan, offset, request)
        isOpen = next === endOf(foundSpan)
        entriesLeft -= next - offset
        offset = next
        continue
      }
      const taken = this.#records.addFoundMessages(queue, offset, end, request)
      if (taken > offset)
        this.#lastExaminedAt = int64At(foundBuffer, foundAt + (taken - offset - 1) * CQ_ENTRY_BYTES)
      isOpen = taken === end
      entriesLeft -= taken - offset
      offset = foundSpan && isOpen ? Math.min(endOf(foundSpan), this.maxOffset) : taken
    }
    this.#finish(offset)
  }

  /**
   * Adds messages of the batch whose entry was just found.
   * @returns the offset of the first message that was not taken
   */
  #addBatch(queue: ConsumeQueue, entry: QueueEntry, from: number, request: ReadRequest): number {
    const { count, slices } = this
    this.#selection.setLimits(request)
    if (!this.#mayUnpack(entry.physicalOffset)) return from
    this.#lastExaminedAt = entry.physicalOffset
    let batch = this.#batches.find(queue, entry)
    if (!batch && this.#batches.mustWait(queue, entry, from)) return from
    if (!batch) {
      // Read and check the stored batch as if it were the first message, then replace it with its messages.
      const { count: sliceCount, bytes, lastEnd } = slices
      this.#selection.count = 0
      const isPassed = this.#records.addFoundMessages(queue, from, from + 1, ONE_RECORD) > from
      const isFound = this.#selection.count > 0
      const record = isFound ? this.#batches.lastBatchOf(slices, queue, entry) : undefined
      this.#selection.count = count
      slices.cutTo(sliceCount, lastEnd, bytes)
      const isLost = isFound ? !record && this.#records.isRecordLost(queue, from) : isPassed
      if (isLost) return Math.min(endOf(entry), this.maxOffset)
      batch = record && this.#batches.unpack(record)
    }
    return batch ? this.#addBatchMessages(batch, from, entry.physicalOffset, request) : from
  }

  #mayUnpack(physicalOffset: number): boolean {
    return this.#selection.hasRoom(physicalOffset, 0) && this.#batches.mayContinue()
  }

  /**
   * Adds a batch's messages. @param limitedAt log offset whose age selects the limits for recent or old messages
   * @returns the offset of the first message that was not added
   */
  #addBatchMessages(batch: BatchMessages, from: number, limitedAt: number, request: ReadRequest): number {
    const { slices } = this
    const end = Math.min(endOf(batch), this.maxOffset)
    for (let offset = from; offset < end; offset++) {
      if (offset > from && !this.#mayUnpack(limitedAt)) return offset
      const index = offset - batch.queueOffset
      const draft = this.#batches.draftOf(batch, index)
      if (!draft || !mayMatch(request, draft.properties, draft)) continue
      const { bytes } = draft
      if (!this.#selection.hasRoom(limitedAt, bytes) || isOutOfTime(request)) return offset
      const { count, bytes: bytesBefore, lastEnd } = slices
      this.#batches.add(draft, batch.physicalOffset + index, slices)
      if (this.#selection.lastRecordPassesFilter(request, bytes)) this.#selection.count++
      else slices.cutTo(count, lastEnd, bytesBefore)
    }
    return end
  }

  #loadEntries(queue: ConsumeQueue, offset: number): void {
    this.#selection.load ??= () => this.#entries.load(queue, offset)
  }

  /** Sets the status of the read. Data that is not in memory is loaded only if the read has found no message at all. */
  #finish(offset: number): void {
    this.nextBeginOffset = offset
    if (this.#selection.count > 0) return
    this.#selection.load ??= this.#batches.load
    this.status = this.#selection.load ? 'loading' : 'NO_MATCHED_MESSAGE'
  }
}

/** Checks the tag of a record that has no queue entry. */
function mayMatch(
  { filter }: ReadRequest,
  buffer: Buffer,
  { propertiesAt, propertiesEnd }: Pick<RecordScan, 'propertiesAt' | 'propertiesEnd'>,
): boolean {
  if (!filter) return true
  properties.read(buffer, propertiesAt, propertiesEnd)
  return filter.mayMatch(tagsHashOf(properties))
}
