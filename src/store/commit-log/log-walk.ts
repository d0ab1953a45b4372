import { int32At } from '../../protocol/bytes/big-endian.ts'
import { RecordMagic } from '../../protocol/message/record-draft.ts'
import { type RecordKind, RecordScan } from '../../protocol/message/record-scan.ts'
import { WRONG_CHECKSUM } from '../files/read-check.ts'
import { lacksSector } from './lacks-sector.ts'
import type { GapRule } from './log-gap.ts'
import { type LogBytes, nextValidRecordOffset, validRecordSizeAt } from './whole-records.ts'

/** Default number of bytes read at once. */
const READ_BYTES = 4 * 1024 * 1024

/** Minimum number of bytes needed to classify a position: a length and a magic. */
const HEAD_BYTES = 8

/** Iterates over the records in the log's files, in order and synchronously: for start-up and tools. */
export class LogWalk {
  /** The current record. Valid until the next call of `next`. */
  readonly record = new RecordScan()
  /** Log offset after the last valid record found so far. */
  end: number
  recordCount = 0
  /** Whether the walk ended at bytes that are not a record, as opposed to zeros or the end of the files. */
  isBad = false
  /** Reason for the end of the walk. */
  reason = ''
  readonly #files: LogBytes
  readonly #readBytes: number
  readonly #gaps: GapRule | undefined
  #buffer: Buffer = Buffer.alloc(0)
  #bufferAt: number
  #bytes = 0

  /**
   * @param from offset at which a record or a file begins
   * @param gaps whether the walk continues after damaged records. Default: it ends at the first
   */
  constructor(files: LogBytes, from: number, gaps?: GapRule, readBytes = READ_BYTES) {
    this.#files = files
    this.#gaps = gaps
    this.#readBytes = readBytes
    this.end = from
    this.#bufferAt = from
  }

  /**
   * Moves to the next valid record. Returns false at the end of the walk.
   * @throws the disk's error
   */
  next(): boolean {
    while (this.#files.has(this.end)) {
      const ahead = this.#bufferAt + this.#bytes - this.end
      if (ahead < HEAD_BYTES && this.end + ahead < this.#fileEnd) this.#fillBuffer(this.#readBytes)
      const kind = this.record.read(this.#buffer, this.end - this.#bufferAt, this.#bytes, this.end)
      const reason = kind === 'message' ? this.#hiddenDamage() : this.#handleNonRecord(kind)
      if (kind === 'message' && reason === undefined) {
        this.end += this.record.bytes
        this.recordCount++
        return true
      }
      if (reason === undefined) continue
      if (kind !== 'empty') this.#gaps?.onBad?.(this.end)
      if (!this.#skipGap(reason)) return this.#stop(kind !== 'empty', reason)
    }
    return this.#stop(false, 'the end of the files')
  }

  /** Why a record that passes its own CRC check is still damaged; undefined if it is not. */
  #hiddenDamage(): string | undefined {
    const { end, record } = this
    if (lacksSector(record, end - this.#files.startOf(end)) || this.#isCutShort())
      return 'zeros of a torn write'
    return this.#files.isDamaged?.(end, end + record.bytes) ? WRONG_CHECKSUM : undefined
  }

  /** Skips damage and continues at the next valid record, if there is one and the `GapRule` allows it. */
  #skipGap(reason: string): boolean {
    const from = this.end
    const gaps = this.#gaps
    const dataEnd = gaps?.end ?? 0
    if (!gaps || from >= dataEnd) return false
    const { record } = this
    // The length field may be intact although the record is damaged. Then the next record, or the end of the file,
    // follows at that distance.
    const ownEnd = record.bytes > 0 ? from + record.bytes : from
    const { knownEnd = 0 } = gaps
    const whole = nextValidRecordOffset(this.#files, from + 1, dataEnd)
    if (whole === dataEnd && from >= knownEnd) return false
    const next = whole === dataEnd ? knownEnd : whole
    const end = ownEnd > from && this.#isRecordBoundary(ownEnd) ? ownEnd : next
    const isPlaced = record.hasValidLayout && end === ownEnd
    if (!gaps.passes({ from, end, reason, record: isPlaced ? record : undefined })) return false
    this.end = end
    return true
  }

  /** Whether a valid record, an end-of-file marker or the next file begins at this offset. */
  #isRecordBoundary(offset: number): boolean {
    const toFileEnd = this.#fileEnd - offset
    if (toFileEnd < HEAD_BYTES) return toFileEnd === 0
    const head = Buffer.alloc(HEAD_BYTES)
    this.#files.readSync(head, offset)
    const isBlank = int32At(head, 4) === RecordMagic.BLANK && int32At(head, 0) === toFileEnd
    return isBlank || validRecordSizeAt(this.#files, offset) > 0
  }

  /**
   * Handles a log position without a valid record.
   * @returns why the walk ends there; undefined when it continues
   */
  #handleNonRecord(kind: Exclude<RecordKind, 'message'>): string | undefined {
    switch (kind) {
      case 'empty':
        return 'zeros'
      case 'bad':
        return this.record.reason
      case 'blank':
        return this.#skipBlank() ? undefined : 'a blank that does not reach the end of its file'
      case 'cut':
        return this.#fillRecord()
          ? undefined
          : `a record of ${this.record.bytes} bytes that does not fit in its file`
    }
  }

  /**
   * Whether the log ends with a record that was cut short, recognised by a zero at its end. The
   * kernel may write a page to disk while a record is still being copied into it, and the part
   * copied by then can end anywhere. Properties end with a separator or text. Those of other
   * clients may end with a zero: they are accepted if anything follows the record.
   */
  #isCutShort(): boolean {
    const { record } = this
    const { propertiesAt, propertiesEnd } = record
    if (propertiesAt === propertiesEnd || record.buffer[propertiesEnd - 1] !== 0) return false
    const recordEnd = this.end + record.bytes
    if (recordEnd + HEAD_BYTES > this.#fileEnd) return false
    const head = Buffer.alloc(HEAD_BYTES)
    this.#files.readSync(head, recordEnd)
    return isZero(head, 0, HEAD_BYTES)
  }

  #stop(isBad: boolean, reason: string): boolean {
    this.isBad = isBad
    this.reason = reason
    return false
  }

  get #fileEnd(): number {
    return this.#files.startOf(this.end) + this.#files.fileBytes
  }

  #skipBlank(): boolean {
    if (this.end + this.record.bytes !== this.#fileEnd) return false
    this.end = this.#fileEnd
    return true
  }

  /** Reads more bytes until the current record is complete. Returns false if its file does not contain all of it. */
  #fillRecord(): boolean {
    const needed = Math.max(this.record.bytes, HEAD_BYTES)
    if (this.end + needed > this.#fileEnd) return false
    const hadAll = this.#bufferAt + this.#bytes >= this.end + needed
    this.#fillBuffer(Math.max(needed, this.#readBytes))
    return !hadAll && this.#bytes >= needed
  }

  #fillBuffer(bytes: number): void {
    const wanted = Math.min(bytes, this.#fileEnd - this.end)
    if (this.#buffer.length < wanted) this.#buffer = Buffer.allocUnsafe(wanted)
    this.#bufferAt = this.end
    this.#bytes = this.#files.readSync(this.#buffer.subarray(0, wanted), this.end)
  }
}

function isZero(buffer: Buffer, at: number, end: number): boolean {
  for (let i = at; i < end; i++) if (buffer[i] !== 0) return false
  return true
}
