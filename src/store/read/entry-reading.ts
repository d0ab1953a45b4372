import { int32At, int64At } from '../../protocol/bytes/big-endian.ts'
import { isWithheld, WITHHELD_TAG } from '../../protocol/message/withheld-record.ts'
import type { LogDamage } from '../commit-log/log-damage.ts'
import type { LogHoles } from '../commit-log/log-holes.ts'
import { LOG_BLOCK_BYTES, type LogReader } from '../commit-log/log-reader.ts'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import type { ConsumeQueueTable } from '../consume-queue/consume-queue-table.ts'
import { ANY_TAG, CQ_ENTRY_BYTES, FILLER_SIZE } from '../consume-queue/queue-entry.ts'
import type { QueueReads } from '../consume-queue/queue-reads.ts'
import type { SliceList } from '../files/slice-list.ts'
import type { DamagedRecords, RecordPlace } from './damaged-records.ts'
import type { EntryAudit } from './entry-audit.ts'
import type { EntryRepair } from './entry-repair.ts'
import type { MessageFilter, ReadRequest } from './read-request.ts'
import { isOutOfTime, type ReadSelection } from './read-selection.ts'

/**
 * A read stops after skipping lost records over this much of the log. The read may be repeated from its start after
 * each load, so all skipped records must fit into the cache together.
 */
const LOST_SPAN_BYTES_MAX = 4 * LOG_BLOCK_BYTES

export interface EntryReadingParts {
  readonly queues: ConsumeQueueTable
  readonly log: LogReader
  readonly holes: LogHoles
  readonly damage: LogDamage
  /** Validates records read from files, so that damaged ones are skipped. If undefined, the caller must validate. */
  readonly damaged: DamagedRecords | undefined
  readonly entryRepair: EntryRepair
  readonly entryAudit: EntryAudit
  readonly logEnd: () => number
}

/** Adds the log's records for the entries that `QueueReads` has just found to a selection, and checks them. */
export class EntryReading {
  /** Whether the entries just found may have wrong tags codes, so that the filter must use their records' tags. */
  areTagsUnverified = false
  readonly #selection: ReadSelection
  readonly #slices: SliceList
  readonly #entries: QueueReads
  readonly #log: LogReader
  readonly #holes: LogHoles
  readonly #damage: LogDamage
  readonly #damaged: DamagedRecords | undefined
  readonly #entryRepair: EntryRepair
  readonly #entryAudit: EntryAudit
  readonly #logEnd: () => number
  /** Total size of the adjacent records that `#countAdjacent` has counted last. */
  #adjacentBytes = 0
  /** Whether this read has found damage among adjacent records. It then reads records one by one. */
  #readsSingly = false
  /** Log offset of the last damaged record in this read. Remembered because a lost batch has many entries. */
  #failedAt = -1
  /** Log offset of the first lost record that this read has skipped. `#lostSpanBytes` is the extent of all of them. */
  #lostFrom: number | undefined
  #lostSpanBytes = 0

  constructor(parts: EntryReadingParts, selection: ReadSelection) {
    this.#selection = selection
    this.#slices = selection.slices
    this.#entries = parts.queues.reads
    this.#log = parts.log
    this.#damage = parts.damage
    this.#holes = parts.holes
    this.#damaged = parts.damaged
    this.#entryRepair = parts.entryRepair
    this.#entryAudit = parts.entryAudit
    this.#logEnd = parts.logEnd
  }

  /** Called before each read. */
  begin(): void {
    this.#readsSingly = false
    this.#failedAt = -1
    this.#lostFrom = undefined
    this.#lostSpanBytes = 0
  }

  /**
   * Adds messages of the entries just found.
   * @returns the offset of the first message that was not taken, `end` when all were
   */
  addFoundMessages(queue: ConsumeQueue, from: number, end: number, request: ReadRequest): number {
    const { filter } = request
    const buffer = this.#entries.foundBuffer
    const holes = this.#holes.isNone ? undefined : this.#holes
    this.#log.upcoming.set(queue, this.#entries.following, CQ_ENTRY_BYTES)
    let at = this.#entries.foundAt
    for (let offset = from; offset < end; offset++, at += CQ_ENTRY_BYTES) {
      const bytes = int32At(buffer, at + 8)
      if (bytes === FILLER_SIZE) continue
      const physicalOffset = int64At(buffer, at)
      const isOther = filter && !this.areTagsUnverified && !mayMatchEntry(filter, int64At(buffer, at + 12))
      if (isOther && this.#isInLog(physicalOffset, bytes)) continue
      if (holes?.isLost(physicalOffset)) continue
      const more = this.#addAdjacentRecords(queue, offset, at, end - offset, request) - 1
      if (more > 0) {
        offset += more
        at += more * CQ_ENTRY_BYTES
      } else if (!this.#addMessage(queue, offset, physicalOffset, bytes, at, request)) return offset
    }
    return end
  }

  /**
   * Adds records that are adjacent in the log in one step: as many as the limits allow, if all are in memory and no
   * filter needs their content.
   * @returns the number of records; 0 if there would be only one
   */
  #addAdjacentRecords(
    queue: ConsumeQueue,
    queueOffset: number,
    entryAt: number,
    entryCount: number,
    request: ReadRequest,
  ): number {
    if (this.#readsSingly || this.areTagsUnverified || request.filter?.matchesRecord || !this.#holes.isNone)
      return 0
    if (!this.#isNextRecordAdjacent(entryAt, entryCount)) return 0
    if (this.#selection.count < 2) this.#selection.setLimits(request)
    const offset = int64At(this.#entries.foundBuffer, entryAt)
    const countMax = this.#selection.countMaxAt(offset) - this.#selection.count
    const bytesMax = this.#selection.bytesMaxAt(offset) - this.#slices.bytes
    const count = this.#countAdjacent(entryAt, Math.min(entryCount, countMax), bytesMax, request.filter)
    if (count < 2) return 0
    const slices = this.#slices
    const { count: countBefore, bytes: bytesBefore } = slices
    const endBefore = slices.lastEnd
    if (!this.#log.locate(offset, this.#adjacentBytes, slices)) return 0
    const entries = { buffer: this.#entries.foundBuffer, at: entryAt, count }
    const isWhole =
      this.#isFromIntactMemory() ||
      !this.#damaged ||
      this.#damaged.areRecordsValid(
        queue,
        queueOffset,
        entries,
        slices.lastRange(this.#adjacentBytes),
        this.#isVerified(),
      )
    if (!isWhole || this.#failsChecksum(offset, this.#adjacentBytes)) {
      slices.cutTo(countBefore, endBefore, bytesBefore)
      this.#readsSingly = true
      return 0
    }
    this.#selection.count += count
    return count
  }

  /** Whether the record of the next entry directly follows that of this one. */
  #isNextRecordAdjacent(entryAt: number, entryCount: number): boolean {
    const buffer = this.#entries.foundBuffer
    const end = int64At(buffer, entryAt) + int32At(buffer, entryAt + 8)
    return entryCount > 1 && int64At(buffer, entryAt + CQ_ENTRY_BYTES) === end
  }

  /** Counts the records that are adjacent in the log from an entry on, and sets `#adjacentBytes` to their size. */
  #countAdjacent(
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
      if (int32At(buffer, at + 16) === WITHHELD_TAG) break
      if (filter && !filter.mayMatch(int64At(buffer, at + 12))) break
      runBytes += bytes
    }
    this.#adjacentBytes = runBytes
    return (at - entryAt) / CQ_ENTRY_BYTES
  }

  /**
   * Adds one message, or skips a damaged one. Returns false when the batch is full, the message must
   * be loaded or repaired, or the filter has no time.
   */
  #addMessage(
    queue: ConsumeQueue,
    queueOffset: number,
    physicalOffset: number,
    bytes: number,
    entryAt: number,
    request: ReadRequest,
  ): boolean {
    if (!this.#isInLog(physicalOffset, bytes)) return this.isRecordLost(queue, queueOffset)
    if (physicalOffset === this.#failedAt && this.#entryRepair.isRecordLost(queue, queueOffset)) return true
    const slices = this.#slices
    const { count, bytes: bytesBefore } = slices
    const endBefore = slices.lastEnd
    if (!this.#mayAdd(physicalOffset, bytes, request)) return false
    if (!this.#log.locate(physicalOffset, bytes, slices))
      return this.#scheduleLoadOrRepair(queue, { queueOffset, physicalOffset, bytes }, request)
    if (this.#failsChecksum(physicalOffset, bytes)) {
      // Replace the record with zeros, which fail every later check, including the caller's own.
      slices.cutTo(count, endBefore, bytesBefore)
      slices.add(Buffer.alloc(bytes), 0, bytes)
    }
    // An entry and a record that this process has written and still has in memory need no check.
    const isKnown = this.#isFromIntactMemory() && queueOffset >= queue.trustedFrom
    const isWhole =
      isKnown ||
      this.#isLastRecordValid(
        queue,
        this.#entries.foundSpan ?? { queueOffset, count: 1, physicalOffset, bytes },
      )
    const isOther =
      isWhole &&
      this.areTagsUnverified &&
      !mayMatchEntry(request.filter, this.#lastTagsCode(queue, bytes, entryAt))
    const isShown = isWhole && !isOther && !this.#isLastWithheld(bytes, entryAt)
    if (isShown && this.#selection.lastRecordPassesFilter(request, bytes)) this.#selection.count++
    else slices.cutTo(count, endBefore, bytesBefore)
    return isWhole || this.#skipsFailed(queue, queueOffset, physicalOffset, bytes)
  }

  #isLastWithheld(bytes: number, entryAt: number): boolean {
    const { foundBuffer, foundSpan } = this.#entries
    if (!foundSpan && int32At(foundBuffer, entryAt + 16) !== WITHHELD_TAG) return false
    const { at, buffer } = this.#slices.lastRange(bytes)
    return isWithheld(buffer, at)
  }

  /** Remembers a record that has failed its check, and returns whether it is known to be lost and can be skipped. */
  #skipsFailed(queue: ConsumeQueue, queueOffset: number, physicalOffset: number, bytes: number): boolean {
    this.#failedAt = physicalOffset
    this.#lostFrom ??= physicalOffset
    this.#lostSpanBytes = physicalOffset + bytes - this.#lostFrom
    return this.isRecordLost(queue, queueOffset)
  }

  /** Whether the limits of the read allow a record. */
  #mayAdd(physicalOffset: number, bytes: number, request: ReadRequest): boolean {
    if (this.#lostSpanBytes > LOST_SPAN_BYTES_MAX) return false
    if (this.#selection.count === 1) this.#selection.setLimits(request)
    return this.#selection.hasRoom(physicalOffset, bytes) && !isOutOfTime(request)
  }

  /**
   * Plans the load of a record that is not in memory, or the repair of its entry if no load can help.
   * @returns whether the record is known to be lost
   */
  #scheduleLoadOrRepair(
    queue: ConsumeQueue,
    place: Omit<RecordPlace, 'count'>,
    request: ReadRequest,
  ): boolean {
    const { bytes, physicalOffset, queueOffset } = place
    if (!this.#log.mayBeRecord(physicalOffset, bytes)) return this.isRecordLost(queue, queueOffset)
    if (this.#selection.count === 0) this.#loadRecords(physicalOffset, bytes, request)
    return false
  }

  /** Whether the last located record needs no check: it is from the in-memory tail, and the log has no known damage. */
  #isFromIntactMemory(): boolean {
    return this.#log.isFromTail && this.#damage.isNone
  }

  #isVerified(): boolean {
    return this.#log.isVerified && this.#damage.isNone
  }

  #failsChecksum(physicalOffset: number, bytes: number): boolean {
    return !this.#log.isFromTail && !this.#log.isVerified && this.#log.isDamaged(physicalOffset, bytes)
  }

  /** Tags code of the record that was last added to the read's result. */
  #lastTagsCode(queue: ConsumeQueue, bytes: number, entryAt: number): number {
    const found = int64At(this.#entries.foundBuffer, entryAt + 12)
    const { buffer, at } = this.#slices.lastRange(bytes)
    return this.#damaged ? this.#entryAudit.tagsCodeOf(queue, found, buffer, at) : found
  }

  /** Whether the entry points to a valid range of the log. A disk may have damaged the entry. */
  #isInLog(physicalOffset: number, bytes: number): boolean {
    return bytes > 0 && physicalOffset >= this.#log.minOffset && physicalOffset + bytes <= this.#logEnd()
  }

  /** Whether the record of an entry is known to be lost. If not, schedules a repair attempt as the read's `load`. */
  isRecordLost(queue: ConsumeQueue, queueOffset: number): boolean {
    if (this.#entryRepair.isRecordLost(queue, queueOffset)) return true
    this.#selection.load ??= () => this.#entryRepair.repair(queue, queueOffset)
    return false
  }

  /** Whether the record that was last added to the read's result is valid. */
  #isLastRecordValid(queue: ConsumeQueue, place: RecordPlace): boolean {
    const damaged = this.#damaged
    if (!damaged) return true
    const { buffer, at } = this.#slices.lastRange(place.bytes)
    return damaged.isValidRecord(queue, place, buffer, at, this.#isVerified())
  }

  #loadRecords(physicalOffset: number, bytes: number, request: ReadRequest): void {
    this.#selection.setLimits(request)
    this.#selection.load ??= this.#log.loaderOf(physicalOffset, bytes, {
      countMax: this.#selection.countMaxAt(physicalOffset),
      bytesMax: this.#selection.bytesMaxAt(physicalOffset),
    })
  }
}

/** Whether a filter may accept an entry. Always true for a batch, whose entry does not show its messages' tags. */
function mayMatchEntry(filter: MessageFilter | undefined, tagsCode: number): boolean {
  return tagsCode === ANY_TAG || !filter || filter.mayMatch(tagsCode)
}
