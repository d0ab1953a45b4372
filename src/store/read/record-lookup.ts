import { int32At, int64At } from '../../protocol/bytes/big-endian.ts'
import { RecordMagic } from '../../protocol/message/record-draft.ts'
import { RecordScan } from '../../protocol/message/record-scan.ts'
import type { CommitLog } from '../commit-log/commit-log.ts'
import type { LogDamage } from '../commit-log/log-damage.ts'
import type { LogHoles } from '../commit-log/log-holes.ts'
import type { LogReader } from '../commit-log/log-reader.ts'
import {
  endOfValidRecordBefore,
  isBlankAt,
  nextValidRecordOffset,
  validRecordSizeAt,
} from '../commit-log/whole-records.ts'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import type { EntryFields, QueueEntry } from '../consume-queue/queue-entry.ts'
import { WRONG_CHECKSUM } from '../files/read-check.ts'
import type { DamagedRecords } from './damaged-records.ts'
import type { SealedRecords } from './sealed-records.ts'

/** Bytes of a record up to and including its store time, with IPv6 hosts. */
export const HEAD_BYTES = 80

/** The binary search by time stops when the remaining log range is this small. */
const TIME_SEARCH_PRECISION_BYTES = 1024 * 1024

/**
 * Finds single records of the log by offset or time. It reads synchronously; `AsyncLookup` serves
 * the searches of clients.
 */
export class RecordLookup {
  readonly #log: CommitLog
  readonly #sealed: SealedRecords
  readonly #holes: LogHoles
  readonly #damage: LogDamage
  readonly #reader: LogReader
  readonly #damaged: DamagedRecords
  readonly #confirmedEnd: () => number
  readonly #scan = new RecordScan()

  constructor(parts: {
    log: CommitLog
    sealed: SealedRecords
    holes: LogHoles
    damage: LogDamage
    reader: LogReader
    damaged: DamagedRecords
    confirmedEnd: () => number
  }) {
    this.#log = parts.log
    this.#damaged = parts.damaged
    this.#damage = parts.damage
    this.#sealed = parts.sealed
    this.#holes = parts.holes
    this.#reader = parts.reader
    this.#confirmedEnd = parts.confirmedEnd
  }

  /**
   * Returns the record that begins at this offset of the log, or the one of a segment that covers it.
   * @returns undefined when none begins there, or it may not be read yet
   * @throws AwaitsRepair
   */
  recordAt(physicalOffset: number): Buffer | undefined {
    const record = this.#inLogAt(physicalOffset)
    return record || !this.hasLeftLog(physicalOffset)
      ? record
      : this.#sealed.reads.recordAtSync(physicalOffset)
  }

  /** Whether the log lacks a position, so that only a segment can have its record. */
  hasLeftLog(position: number): boolean {
    return position < this.#log.minOffset || this.#damage.lost.overlaps(position, position + 1)
  }

  #inLogAt(physicalOffset: number): Buffer | undefined {
    if (physicalOffset < this.#log.minOffset || physicalOffset + 8 > this.#confirmedEnd()) return undefined
    const head = this.#reader.readSync(physicalOffset, 8)
    if (!this.isHeadAt(physicalOffset, head)) return undefined
    const record = this.#reader.readSync(physicalOffset, int32At(head, 0))
    return this.isRecordAt(physicalOffset, record) ? record : undefined
  }

  /**
   * Like `recordAt`, but throws if the record awaits repair, for callers that would treat it as lost.
   * @throws AwaitsRepair
   */
  requiredRecordAt(physicalOffset: number): Buffer | undefined {
    const record = this.recordAt(physicalOffset)
    if (record || !this.#damage.isWaiting) return record
    const head = Buffer.alloc(8)
    this.#log.files.readRawSync(head, physicalOffset)
    const bytes = this.isHeadAt(physicalOffset, head) ? int32At(head, 0) : head.length
    this.#damage.throwIfAwaitingRepair(physicalOffset, physicalOffset + bytes)
    return undefined
  }

  /** Whether the 8 bytes at an offset look like the start of a record that may be read. */
  isHeadAt(physicalOffset: number, head: Buffer): boolean {
    const bytes = int32At(head, 0)
    const magic = int32At(head, 4)
    // A client may have sent this offset, so do not trust a length found in the middle of a record.
    if (magic !== RecordMagic.V1 && magic !== RecordMagic.V2) return false
    return bytes > 0 && bytes <= this.#log.files.fileBytes && physicalOffset + bytes <= this.#confirmedEnd()
  }

  isRecordAt(physicalOffset: number, record: Buffer): boolean {
    return this.#scan.read(record, 0, record.length, physicalOffset) === 'message'
  }

  /** Returns the valid record at this queue offset; undefined if there is none. */
  recordOf(queue: ConsumeQueue, queueOffset: number): Buffer | undefined {
    const entry = queue.logEntry(queueOffset)
    const record = entry && this.#isInLog(entry) ? this.#recordIn(entry) : undefined
    if (entry && record) {
      if (this.#damaged.isValidRecord(queue, entry, record, 0)) return record
      if (this.#reader.isDamaged(entry.physicalOffset, entry.bytes)) this.#damaged.reason = WRONG_CHECKSUM
      return undefined
    }
    this.#damaged.reason = 'its queue entry is invalid'
    return undefined
  }

  /** Reads the bytes of an entry's record, from memory if it is not durable yet. */
  #recordIn({ bytes, physicalOffset }: QueueEntry): Buffer | undefined {
    const isDurable = physicalOffset + bytes <= this.#log.durableEnd
    return isDurable
      ? this.#reader.readSync(physicalOffset, bytes)
      : this.#reader.inTail(physicalOffset, bytes)
  }

  /** Whether the entry at this offset points to its record, or to a part of the log known to be lost. */
  pointsToRecord(queue: ConsumeQueue, queueOffset: number): boolean {
    const entry = queue.logEntry(queueOffset)
    const isLost = entry !== undefined && entry.bytes > 0 && this.#holes.isLost(entry.physicalOffset)
    return isLost || this.recordOf(queue, queueOffset) !== undefined
  }

  /**
   * Whether the entry at this offset points to a log range without a valid record. Then the log is damaged, not the
   * entry.
   */
  isGapAt(queue: ConsumeQueue, queueOffset: number): boolean {
    const entry = queue.logEntry(queueOffset)
    return entry !== undefined && this.#isInLog(entry) && this.#isGap(entry.physicalOffset, entry.bytes)
  }

  #isInLog({ bytes, physicalOffset }: QueueEntry): boolean {
    const isInside = physicalOffset >= this.#log.minOffset && physicalOffset + bytes <= this.#confirmedEnd()
    return isInside && bytes > 0 && bytes <= this.#log.files.fileBytes
  }

  /** Store time of the record of a queue entry; undefined when the log does not have it. */
  storedMsOf(entry: EntryFields): number | undefined {
    const { physicalOffset, bytes } = entry
    const sorted = this.hasLeftLog(physicalOffset) && this.#sealed.reads.recordAtSync(physicalOffset)
    if (sorted) return storedMsIn(sorted)
    if (physicalOffset < this.#log.minOffset || physicalOffset + bytes > this.#log.writtenEnd)
      return undefined
    const hole = this.#holes.around(physicalOffset)
    // A lost record is only known to be older than the record after the lost file, so use that record's time.
    if (hole) return this.storedMsAt(hole.end)
    const head = this.#reader.readSync(physicalOffset, Math.min(bytes, HEAD_BYTES))
    if (bytes < HEAD_BYTES || int64At(head, 28) === physicalOffset) return storedMsIn(head)
    return this.storedMsAt(nextValidRecordOffset(this.#log.files, physicalOffset, this.#log.writtenEnd))
  }

  /** Store time of the record that begins at this offset, if there is one. */
  storedMsAt(offset: number): number | undefined {
    const record = this.recordAt(offset)
    return record && storedMsIn(record)
  }

  /** Store time of the oldest record; undefined when there is none. */
  earliestStoredMs(): number | undefined {
    return this.#sealed.earliestStoredMs(this.storedMsAt(this.#log.minOffset))
  }

  /** Approximate log offset for a time: all earlier records were stored before it, and the first later one is near. */
  logOffsetByTime(timestampMs: number): number {
    const { files, minOffset } = this.#log
    let from = minOffset
    let end = this.#confirmedEnd()
    while (end - from > TIME_SEARCH_PRECISION_BYTES) {
      const middle = Math.floor((from + end) / 2)
      const at = nextValidRecordOffset(files, middle, end)
      const storedMs = at < end ? this.storedMsAt(at) : undefined
      if (storedMs !== undefined && storedMs < timestampMs) from = at
      else end = middle
    }
    return from
  }

  /**
   * Whether the log has the record of this queue and queue offset at `physicalOffset`, or a damaged
   * record there. A damaged record keeps its queue offset, because consumers may already be past
   * it.
   * @param isNoted whether the queue is known to have had its record there: a damaged record may
   *   seem to belong to another queue
   */
  holds(
    queue: ConsumeQueue,
    { physicalOffset, bytes, count, queueOffset }: QueueEntry,
    isNoted: boolean,
  ): boolean {
    // The record has expired or its file is lost. Nothing can contradict the entry, so it is accepted.
    if (physicalOffset < this.#log.minOffset || this.#holes.has(physicalOffset)) return true
    if (physicalOffset + bytes > this.#log.writtenEnd || bytes > this.#log.files.fileBytes) return false
    const record = this.#reader.readSync(physicalOffset, bytes)
    const scan = this.#scan
    if (scan.read(record, 0, bytes, physicalOffset) !== 'message') return this.#isGap(physicalOffset, bytes)
    const isOfQueue =
      scan.queueId === queue.queueId && scan.queueOffset === queueOffset && scan.topic === queue.topic
    return scan.bytes === bytes && (isNoted || (isOfQueue && scan.count === count))
  }

  /** Whether the log has a valid record that matches this entry exactly. A mismatch costs only one short read. */
  hasRecordOf(queue: Pick<ConsumeQueue, 'queueId' | 'topic'>, entry: QueueEntry): boolean {
    const { bytes, physicalOffset, queueOffset } = entry
    const head = Buffer.alloc(8)
    this.#log.files.readRawSync(head, physicalOffset)
    if (int32At(head, 0) !== bytes || !this.isHeadAt(physicalOffset, head)) return false
    const scan = this.#scan
    if (!this.isRecordAt(physicalOffset, this.#reader.readSync(physicalOffset, bytes))) return false
    return scan.queueId === queue.queueId && scan.queueOffset === queueOffset && scan.topic === queue.topic
  }

  /**
   * Whether this log range is damaged, that is, no valid record overlaps it. The unused end of a file does not count as
   * damage, because only a wrong entry points there.
   */
  #isGap(offset: number, bytes: number): boolean {
    const { files } = this.#log
    const end = offset + bytes
    if (this.#damage.overlaps(offset, end) && this.#damage.hasReplicas()) {
      // If a valid record begins here, the log is not damaged: the entry only has a wrong size.
      const wholeBytes = validRecordSizeAt(files, offset)
      return wholeBytes === 0 || wholeBytes >= bytes
    }
    if (nextValidRecordOffset(files, offset, end) < end) return false
    const from = endOfValidRecordBefore(files, offset)
    return from <= offset && (from === files.startOf(offset) || !isBlankAt(files, from))
  }
}

export function storedMsIn(record: Buffer): number {
  const hasIpv6Born = (int32At(record, 36) & 0x10) !== 0
  return int64At(record, hasIpv6Born ? 68 : 56)
}
