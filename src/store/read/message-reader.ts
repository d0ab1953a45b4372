import type { BatchMessages } from '../../protocol/batch/batch-messages.ts'
import { int32At, int64At } from '../../protocol/bytes/big-endian.ts'
import { PropertyScan } from '../../protocol/message/property-scan.ts'
import { ownOffsetOf, type RecordScan, recordsIn } from '../../protocol/message/record-scan.ts'
import type { LogDamage } from '../commit-log/log-damage.ts'
import type { LogHoles } from '../commit-log/log-holes.ts'
import { LOG_BLOCK_BYTES, type LogReader } from '../commit-log/log-reader.ts'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import type { ConsumeQueueTable } from '../consume-queue/consume-queue-table.ts'
import { ANY_TAG, CQ_ENTRY_BYTES, endOf, FILLER_SIZE, type QueueEntry } from '../consume-queue/queue-entry.ts'
import type { QueueReads } from '../consume-queue/queue-reads.ts'
import { tagsHashOf } from '../consume-queue/tags-code.ts'
import { SliceList } from '../files/slice-list.ts'
import type { BatchCache } from './batch-cache.ts'
import { BatchReading } from './batch-reading.ts'
import type { DamagedRecords, RecordPlace } from './damaged-records.ts'
import type { EntryAudit } from './entry-audit.ts'
import type { EntryRepair } from './entry-repair.ts'
import type { ReadLimits } from './read-limits.ts'
import type { SealedRecords } from './sealed-records.ts'

/**
 * Result of reading a queue. The names are those of RocketMQ's GetMessageStatus, except 'loading':
 * call `load`, then read again.
 */
export type ReadStatus =
  | 'FOUND'
  | 'NO_MATCHED_MESSAGE'
  | 'MESSAGE_WAS_REMOVING'
  | 'OFFSET_OVERFLOW_ONE'
  | 'OFFSET_OVERFLOW_BADLY'
  | 'OFFSET_TOO_SMALL'
  | 'NO_MESSAGE_IN_QUEUE'
  | 'loading'

/** Decides which messages of a queue a reader gets. */
export interface MessageFilter {
  /** Checks the tags code of the queue entry only. False skips the message. */
  mayMatch(tagsCode: number): boolean
  /**
   * Checks the whole record, at `[at, end)` of `source`. False skips the message. Called if
   * `mayMatch` has accepted the entry. Not defined by filters that need only the entry.
   */
  matchesRecord?(source: Buffer, at: number, end: number): boolean
  /** Cost of the last `matchesRecord`, in the steps that a `ReadBudget` counts. */
  readonly steps?: number
}

/** Limits the records that filters check. A read ends before the first one that it has no time for. */
export interface ReadBudget {
  isSpent(filter: MessageFilter): boolean
  /** Calls `matchesRecord` and counts its cost. */
  matches(filter: MessageFilter, source: Buffer, at: number, end: number): boolean
}

export interface ReadRequest {
  readonly queueOffset: number
  readonly countMax: number
  /**
   * Maximum total size of the messages. The first message is always returned.
   */
  readonly bytesMax: number
  readonly filter: MessageFilter | undefined
  readonly budget?: ReadBudget
  /** Whether batches are returned, counted and filtered as they are stored. The first may begin before `queueOffset`. */
  readonly isWhole?: boolean | undefined
  /** Whether to read records as they were before their compaction. The offset must be at least `logStart`. */
  readonly isFromLog?: boolean
}

/** Records of a queue that come from outside the log, in its format. */
export interface RecordBlock {
  readonly records: Buffer
  /** Offset of the next block. Offsets before it that `records` lacks have no record any more. */
  readonly next: number
}

/**
 * Minimum number of entries scanned in one read: max(16,000 bytes, 20 x count) of the ConsumeQueue.
 */
const SCAN_ENTRIES_MIN = 800

/** A read of segments ends when its filter has rejected so much. */
const SKIPPED_BYTES_MAX = 256 * 1024

const ONE_RECORD: ReadRequest = { queueOffset: 0, countMax: 1, bytesMax: 0, filter: undefined, isWhole: true }

const properties = new PropertyScan()

/**
 * Reads messages of a queue as slices of memory. A store has one instance. Its result is valid
 * until the next read, which may be in the same turn: callers copy the slices at once.
 */
export class MessageReader {
  status: ReadStatus = 'FOUND'
  nextBeginOffset = 0
  minOffset = 0
  maxOffset = 0
  /** Messages found. */
  count = 0
  readonly slices = new SliceList()
  readonly #entries: QueueReads
  readonly #log: LogReader
  readonly #sealed: SealedRecords
  readonly #holes: LogHoles
  readonly #damage: LogDamage
  readonly #damaged: DamagedRecords | undefined
  readonly #entryRepair: EntryRepair
  readonly #entryAudit: EntryAudit
  readonly #batches: BatchReading
  readonly #limits: ReadLimits
  readonly #logEnd: () => number
  #load: (() => Promise<void>) | undefined
  /** Log offset of the last message that the last read has looked at; -1: none. */
  #seenAt = -1
  /** Log offset from which on messages count as hot. */
  #hotFrom = 0
  #hotCountMax = 0
  #hotBytesMax = 0
  #coldCountMax = 0
  #coldBytesMax = 0
  /** Total size of the last run that was measured. */
  #runBytes = 0
  /** Whether this read has found a damaged record in a run. It then reads records one by one. */
  #isCareful = false
  /** Log offset of the last record that has failed its check in this read. All offsets of a lost batch may point there. */
  #failedAt = -1
  /** Whether the entries just found may have wrong tags codes. The filter then gets those of their records. */
  #isDoubted = false

  /**
   * @param parts `damaged`: checks records that come from files, and skips damaged ones; without
   *   it, the caller must do so
   */
  constructor(parts: {
    queues: ConsumeQueueTable
    log: LogReader
    sealed: SealedRecords
    holes: LogHoles
    damage: LogDamage
    damaged: DamagedRecords | undefined
    entryRepair: EntryRepair
    entryAudit: EntryAudit
    batches: BatchCache
    limits: ReadLimits
    logEnd: () => number
  }) {
    this.#entries = parts.queues.reads
    this.#log = parts.log
    this.#damage = parts.damage
    this.#sealed = parts.sealed
    this.#holes = parts.holes
    this.#damaged = parts.damaged
    this.#entryRepair = parts.entryRepair
    this.#entryAudit = parts.entryAudit
    this.#batches = new BatchReading(parts.batches, parts.log)
    this.#limits = parts.limits
    this.#logEnd = parts.logEnd
  }

  /**
   * Whether the last read ended so far from the end of the log that its messages are hardly in
   * memory any more.
   */
  get isFarBehind(): boolean {
    return this.distanceBytes > this.#limits.hotDistanceBytes
  }

  /** Distance from the last message that the last read has looked at to the end of the log; 0 if there was none. */
  get distanceBytes(): number {
    return this.#seenAt < 0 ? 0 : this.#logEnd() - this.#seenAt
  }

  /**
   * Reads messages. The result is in `status` and the other fields.
   * @param end lets the queue end earlier for this read
   * @param start lets it begin elsewhere. Offsets from there to `localStart` need `readBlock`
   */
  read(queue: ConsumeQueue, request: ReadRequest, end?: number, start?: number): ReadStatus {
    this.#log.begin()
    this.#begin(start ?? queue.localStart, end ?? queue.maxOffset)
    this.status = this.#statusOf(request.queueOffset, queue.nextOffset)
    if (this.status !== 'FOUND') return this.status
    if (request.queueOffset < queue.sealedEnd && !request.isFromLog) this.#collectSealed(queue, request)
    else this.#collect(queue, request)
    return this.status
  }

  /**
   * Like `read`, for an offset that the log no longer has.
   * @param block covers that offset. If it is not in memory: the function that `load` must call
   */
  readBlock(
    block: RecordBlock | (() => Promise<void>),
    request: ReadRequest,
    bounds: { readonly start: number; readonly end: number },
  ): ReadStatus {
    this.#begin(bounds.start, bounds.end)
    this.status = 'FOUND'
    if (typeof block === 'function') {
      this.#load = block
      this.#finish(request.queueOffset)
    } else this.#finish(this.#takeBlock(block, request))
    return this.status
  }

  /**
   * Loads into memory what the last read lacked, after status 'loading'.
   * @throws the disk's error
   */
  async load(): Promise<void> {
    await this.#load?.()
  }

  #begin(start: number, end: number): void {
    this.count = 0
    this.slices.clear()
    this.#batches.begin()
    this.#load = undefined
    this.#isCareful = false
    this.#failedAt = -1
    this.#seenAt = -1
    this.minOffset = start
    this.maxOffset = end
  }

  /** @returns the offset of the first message that was not taken */
  #takeBlock({ next, records }: RecordBlock, request: ReadRequest): number {
    this.#noteLimits(request)
    for (const record of recordsIn(records)) {
      if (record.queueOffset >= this.maxOffset) break
      if (endOf(record) <= request.queueOffset) continue
      const taken = this.#takeOfBlock(record, request)
      if (taken < endOf(record)) return taken
    }
    return Math.min(next, this.maxOffset)
  }

  /** @returns the offset of the first message that was not taken */
  #takeOfBlock(record: RecordScan, request: ReadRequest): number {
    const { slices } = this
    const { at, buffer, bytes, isBatch } = record
    const from = Math.max(record.queueOffset, request.queueOffset)
    if (isBatch && !request.isWhole) {
      const batch = this.#mayUnpack(this.#hotFrom) && this.#batches.unpack(record)
      return batch ? this.#takeMessages(batch, from, this.#hotFrom, request) : from
    }
    if (!isBatch && !mayMatch(request, buffer, record)) return endOf(record)
    // the block is in memory, so the limits for hot messages apply
    if ((this.count > 0 && !this.#hasRoom(this.#hotFrom, bytes)) || isOutOfTime(request)) return from
    const { count, bytes: bytesBefore, lastEnd } = slices
    slices.add(buffer, at, at + bytes)
    if (this.#lastPasses(request, bytes)) this.count++
    else slices.cutTo(count, lastEnd, bytesBefore)
    return endOf(record)
  }

  /** @param appendedEnd end of the queue with the messages that are not confirmed yet */
  #statusOf(offset: number, appendedEnd: number): ReadStatus {
    this.nextBeginOffset = offset
    // a slave can confirm a message earlier than its master, whose consumers then wait here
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

  #collectSealed(queue: ConsumeQueue, request: ReadRequest): void {
    const { budget, bytesMax, countMax, filter, isWhole, queueOffset } = request
    const { maxOffset } = this
    const { reads } = this.#sealed
    const end = Math.min(queue.sealedEnd, maxOffset)
    let offset = queueOffset
    for (let seenBytes = 0; offset < end && seenBytes - this.slices.bytes < SKIPPED_BYTES_MAX; ) {
      const block = reads.blockInMemory(queue, offset, end)
      if (!block && offset === queueOffset)
        this.#load = () => reads.load(queue, queueOffset, { bytesMax, countMax: isWhole ? end : countMax })
      if (!block) break
      if (block.records.length > 0) this.#seenAt = ownOffsetOf(block.records)
      // a run can begin and end within a batch
      this.maxOffset = block.next
      offset = this.#takeBlock(block, {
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

  #collect(queue: ConsumeQueue, request: ReadRequest): void {
    let entriesLeft = Math.max(SCAN_ENTRIES_MIN, request.countMax)
    let offset = request.queueOffset
    let isOpen = true
    while (isOpen && entriesLeft > 0 && offset < this.maxOffset) {
      if (!this.#entries.find(queue, offset) && !this.#entries.findQuickly(queue, offset)) {
        this.#loadEntries(queue, offset)
        break
      }
      this.#isDoubted = request.filter !== undefined && !this.#entries.verifyFound(queue, offset)
      const end = Math.min(this.maxOffset, offset + Math.min(entriesLeft, this.#entries.foundCount))
      const { foundAt, foundBuffer, foundSpan } = this.#entries
      if (foundSpan?.tagsCode === ANY_TAG && !request.isWhole) {
        const next = this.#takeBatch(queue, foundSpan, offset, request)
        isOpen = next === endOf(foundSpan)
        entriesLeft -= next - offset
        offset = next
        continue
      }
      const taken = this.#takeFound(queue, offset, end, request)
      if (taken > offset) this.#seenAt = int64At(foundBuffer, foundAt + (taken - offset - 1) * CQ_ENTRY_BYTES)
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
  #takeBatch(queue: ConsumeQueue, entry: QueueEntry, from: number, request: ReadRequest): number {
    const { count, slices } = this
    this.#noteLimits(request)
    if (!this.#mayUnpack(entry.physicalOffset)) return from
    this.#seenAt = entry.physicalOffset
    let batch = this.#batches.find(queue, entry)
    if (!batch && this.#batches.mustWait(queue, entry, from)) return from
    if (!batch) {
      // the stored record is read and checked like a first message, and then gives way to its messages
      const { count: sliceCount, bytes, lastEnd } = slices
      this.count = 0
      const isPassed = this.#takeFound(queue, from, from + 1, ONE_RECORD) > from
      const isFound = this.count > 0
      const record = isFound ? this.#batches.lastOf(slices, queue, entry) : undefined
      this.count = count
      slices.cutTo(sliceCount, lastEnd, bytes)
      const isLost = isFound ? !record && this.#isRecordLost(queue, from) : isPassed
      if (isLost) return Math.min(endOf(entry), this.maxOffset)
      batch = record && this.#batches.unpack(record)
    }
    return batch ? this.#takeMessages(batch, from, entry.physicalOffset, request) : from
  }

  #mayUnpack(physicalOffset: number): boolean {
    return (this.count === 0 || this.#hasRoom(physicalOffset, 0)) && this.#batches.mayContinue()
  }

  /**
   * @param limitedAt the log offset whose limits apply
   * @returns the offset of the first message that was not taken
   */
  #takeMessages(batch: BatchMessages, from: number, limitedAt: number, request: ReadRequest): number {
    const { slices } = this
    const end = Math.min(endOf(batch), this.maxOffset)
    for (let offset = from; offset < end; offset++) {
      if (offset > from && !this.#mayUnpack(limitedAt)) return offset
      const index = offset - batch.queueOffset
      const draft = this.#batches.draftOf(batch, index)
      if (!draft || !mayMatch(request, draft.properties, draft)) continue
      const { bytes } = draft
      if ((this.count > 0 && !this.#hasRoom(limitedAt, bytes)) || isOutOfTime(request)) return offset
      const { count, bytes: bytesBefore, lastEnd } = slices
      this.#batches.add(draft, batch.physicalOffset + index, slices)
      if (this.#lastPasses(request, bytes)) this.count++
      else slices.cutTo(count, lastEnd, bytesBefore)
    }
    return end
  }

  /**
   * Adds messages of the entries just found.
   * @returns the offset of the first message that was not taken, `end` when all were
   */
  #takeFound(queue: ConsumeQueue, from: number, end: number, request: ReadRequest): number {
    const { filter } = request
    const buffer = this.#entries.foundBuffer
    const holes = this.#holes.isNone ? undefined : this.#holes
    this.#log.upcoming.set(queue, this.#entries.following, CQ_ENTRY_BYTES)
    let at = this.#entries.foundAt
    for (let offset = from; offset < end; offset++, at += CQ_ENTRY_BYTES) {
      const bytes = int32At(buffer, at + 8)
      if (bytes === FILLER_SIZE) continue
      const physicalOffset = int64At(buffer, at)
      const isOther = filter && !this.#isDoubted && !mayHave(filter, int64At(buffer, at + 12))
      if (isOther && this.#isInLog(physicalOffset, bytes)) continue
      if (holes?.isLost(physicalOffset)) continue
      const more = this.#takeRun(queue, offset, at, end - offset, request) - 1
      if (more > 0) {
        offset += more
        at += more * CQ_ENTRY_BYTES
      } else if (!this.#take(queue, offset, physicalOffset, bytes, at, request)) return offset
    }
    return end
  }

  /**
   * Adds a run of records at once, from an entry on: as many consecutive records as the limits
   * allow, if all are in memory and none needs a look at its content.
   * @returns the number of records; 0 if there would be only one
   */
  #takeRun(
    queue: ConsumeQueue,
    queueOffset: number,
    entryAt: number,
    entryCount: number,
    request: ReadRequest,
  ): number {
    if (this.#isCareful || this.#isDoubted || request.filter?.matchesRecord || !this.#holes.isNone) return 0
    if (!this.#isFollowed(entryAt, entryCount)) return 0
    if (this.count < 2) this.#noteLimits(request)
    const offset = int64At(this.#entries.foundBuffer, entryAt)
    const isHot = offset >= this.#hotFrom
    const countMax = (isHot ? this.#hotCountMax : this.#coldCountMax) - this.count
    const bytesMax = (isHot ? this.#hotBytesMax : this.#coldBytesMax) - this.slices.bytes
    const count = this.#measureRun(entryAt, Math.min(entryCount, countMax), bytesMax, request.filter)
    if (count < 2) return 0
    const { slices } = this
    const { count: countBefore, bytes: bytesBefore } = slices
    const endBefore = slices.lastEnd
    if (!this.#log.locate(offset, this.#runBytes, slices)) return 0
    const entries = { buffer: this.#entries.foundBuffer, at: entryAt, count }
    const isWhole =
      this.#isAsWritten() ||
      !this.#damaged ||
      this.#damaged.isRunWhole(
        queue,
        queueOffset,
        entries,
        slices.lastRange(this.#runBytes),
        this.#isVerified(),
      )
    if (!isWhole || this.#failsChecksum(offset, this.#runBytes)) {
      slices.cutTo(countBefore, endBefore, bytesBefore)
      this.#isCareful = true
      return 0
    }
    this.count += count
    return count
  }

  /** Whether the record of the next entry directly follows that of this one. */
  #isFollowed(entryAt: number, entryCount: number): boolean {
    const buffer = this.#entries.foundBuffer
    const end = int64At(buffer, entryAt) + int32At(buffer, entryAt + 8)
    return entryCount > 1 && int64At(buffer, entryAt + CQ_ENTRY_BYTES) === end
  }

  /** Counts the consecutive records from an entry on, and sets `#runBytes` to their total size. */
  #measureRun(
    entryAt: number,
    countMax: number,
    bytesMax: number,
    filter: MessageFilter | undefined,
  ): number {
    const buffer = this.#entries.foundBuffer
    const offset = int64At(buffer, entryAt)
    const end = entryAt + countMax * CQ_ENTRY_BYTES
    const runBytesMax = Math.min(bytesMax, LOG_BLOCK_BYTES)
    let runBytes = 0
    let at = entryAt
    for (; at < end; at += CQ_ENTRY_BYTES) {
      const bytes = int32At(buffer, at + 8)
      if (int64At(buffer, at) !== offset + runBytes || bytes <= 0 || runBytes + bytes > runBytesMax) break
      if (filter && !filter.mayMatch(int64At(buffer, at + 12))) break
      runBytes += bytes
    }
    this.#runBytes = runBytes
    return (at - entryAt) / CQ_ENTRY_BYTES
  }

  /**
   * Sets the limits that apply from the second message on. Settings may change between two reads.
   */
  #noteLimits({ bytesMax, countMax }: ReadRequest): void {
    const limits = this.#limits
    this.#hotFrom = this.#logEnd() - limits.hotDistanceBytes
    this.#hotCountMax = Math.min(countMax, limits.hotCountMax)
    this.#hotBytesMax = Math.min(bytesMax, limits.hotBytesMax)
    this.#coldCountMax = Math.min(countMax, limits.coldCountMax)
    this.#coldBytesMax = Math.min(bytesMax, limits.coldBytesMax)
  }

  /**
   * Adds one message, or skips a damaged one. Returns false when the batch is full, the message is
   * not in memory, or the filter has no time.
   */
  #take(
    queue: ConsumeQueue,
    queueOffset: number,
    physicalOffset: number,
    bytes: number,
    entryAt: number,
    request: ReadRequest,
  ): boolean {
    if (!this.#isInLog(physicalOffset, bytes)) return this.#isRecordLost(queue, queueOffset)
    if (physicalOffset === this.#failedAt && this.#entryRepair.isRecordLost(queue, queueOffset)) return true
    const { slices } = this
    const { count, bytes: bytesBefore } = slices
    const endBefore = slices.lastEnd
    if (!this.#addUnchecked(physicalOffset, bytes, request)) return false
    if (this.#failsChecksum(physicalOffset, bytes)) {
      // zeros fail every check, also that of a caller
      slices.cutTo(count, endBefore, bytesBefore)
      slices.add(Buffer.alloc(bytes), 0, bytes)
    }
    // an entry and a record that this process has written and still has in memory need no check
    const isKnown = this.#isAsWritten() && queueOffset >= queue.trustedFrom
    const isWhole =
      isKnown ||
      this.#isLastWhole(queue, this.#entries.foundSpan ?? { queueOffset, count: 1, physicalOffset, bytes })
    const isOther =
      isWhole && this.#isDoubted && !mayHave(request.filter, this.#lastTagsCode(queue, bytes, entryAt))
    if (isWhole && !isOther && this.#lastPasses(request, bytes)) this.count++
    else slices.cutTo(count, endBefore, bytesBefore)
    if (!isWhole) this.#failedAt = physicalOffset
    return isWhole || this.#isRecordLost(queue, queueOffset)
  }

  /** Adds a record to `slices`, unless it exceeds a limit or must be loaded. */
  #addUnchecked(physicalOffset: number, bytes: number, request: ReadRequest): boolean {
    if (this.count === 1) this.#noteLimits(request)
    if (this.count > 0 && !this.#hasRoom(physicalOffset, bytes)) return false
    if (isOutOfTime(request)) return false
    if (this.#log.locate(physicalOffset, bytes, this.slices)) return true
    if (this.count === 0) this.#loadRecords(physicalOffset, bytes, request)
    return false
  }

  /** A copy of a damaged log has gaps in memory too. */
  #isAsWritten(): boolean {
    return this.#log.isFromTail && this.#damage.isNone
  }

  #isVerified(): boolean {
    return this.#log.isVerified && this.#damage.isNone
  }

  #failsChecksum(physicalOffset: number, bytes: number): boolean {
    return !this.#log.isFromTail && !this.#log.isVerified && this.#log.isDamaged(physicalOffset, bytes)
  }

  /** Tags code of the last record added. */
  #lastTagsCode(queue: ConsumeQueue, bytes: number, entryAt: number): number {
    const found = int64At(this.#entries.foundBuffer, entryAt + 12)
    const { buffer, at } = this.slices.lastRange(bytes)
    return this.#damaged ? this.#entryAudit.tagsCodeOf(queue, found, buffer, at) : found
  }

  /** Whether the entry points to a valid range of the log. A disk may have damaged the entry. */
  #isInLog(physicalOffset: number, bytes: number): boolean {
    return bytes > 0 && physicalOffset >= this.#log.minOffset && physicalOffset + bytes <= this.#logEnd()
  }

  /**
   * Whether the record of an entry is known to be lost. As long as that is not known, `load` finds
   * it out.
   */
  #isRecordLost(queue: ConsumeQueue, queueOffset: number): boolean {
    if (this.#entryRepair.isRecordLost(queue, queueOffset)) return true
    this.#load ??= () => this.#entryRepair.repair(queue, queueOffset)
    return false
  }

  /** Whether the last record added is whole. */
  #isLastWhole(queue: ConsumeQueue, place: RecordPlace): boolean {
    const damaged = this.#damaged
    if (!damaged) return true
    const { buffer, at } = this.slices.lastRange(place.bytes)
    return damaged.isWhole(queue, place, buffer, at, this.#isVerified())
  }

  /**
   * Whether another message fits in the batch. Messages far from the end of the log have limits of
   * their own.
   */
  #hasRoom(physicalOffset: number, bytes: number): boolean {
    const isHot = physicalOffset >= this.#hotFrom
    const countMax = isHot ? this.#hotCountMax : this.#coldCountMax
    const bytesMax = isHot ? this.#hotBytesMax : this.#coldBytesMax
    return this.count < countMax && this.slices.bytes + bytes <= bytesMax
  }

  /** Whether the filter accepts the last record added. */
  #lastPasses({ budget, filter }: ReadRequest, bytes: number): boolean {
    if (!filter?.matchesRecord) return true
    const { buffer, at } = this.slices.lastRange(bytes)
    if (budget) return budget.matches(filter, buffer, at, at + bytes)
    return filter.matchesRecord(buffer, at, at + bytes)
  }

  #loadRecords(physicalOffset: number, bytes: number, request: ReadRequest): void {
    this.#noteLimits(request)
    const isHot = physicalOffset >= this.#hotFrom
    this.#load ??= this.#log.loaderOf(physicalOffset, bytes, {
      countMax: isHot ? this.#hotCountMax : this.#coldCountMax,
      bytesMax: isHot ? this.#hotBytesMax : this.#coldBytesMax,
    })
  }

  #loadEntries(queue: ConsumeQueue, offset: number): void {
    this.#load ??= () => this.#entries.load(queue, offset)
  }

  /**
   * Sets the final status. If messages were found, they are a complete result; missing data is
   * loaded only if there are none.
   */
  #finish(offset: number): void {
    this.nextBeginOffset = offset
    if (this.count > 0) return
    this.#load ??= this.#batches.load
    this.status = this.#load ? 'loading' : 'NO_MATCHED_MESSAGE'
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

/** The entry of a batch does not show the tags of its messages. */
function mayHave(filter: MessageFilter | undefined, tagsCode: number): boolean {
  return tagsCode === ANY_TAG || !filter || filter.mayMatch(tagsCode)
}

function isOutOfTime({ budget, filter }: ReadRequest): boolean {
  return filter?.matchesRecord !== undefined && budget?.isSpent(filter) === true
}
