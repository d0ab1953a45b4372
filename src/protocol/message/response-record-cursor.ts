import { int32At, int64At } from '../bytes/big-endian.ts'
import { MAGIC_AT, MAGIC_BEGIN, RECORD_BYTES_MIN } from './record-draft.ts'
import { RecordScan } from './record-scan.ts'

/** Size of the beginning of a record, including its physical offset. */
const HEAD_BYTES = 36

/** Iterates over the consecutive records of a response. Skips damaged records without losing others. */
export class ResponseRecordCursor {
  /** The current record. Valid until the next call of `next`. */
  readonly record = new RecordScan()
  /** Number of skipped ranges. Each contains one or more consecutive damaged records. */
  damagedCount = 0
  /** Why the first damaged record is invalid. */
  reason = ''
  readonly #bytes: Buffer
  #next = 0

  constructor(bytes: Buffer) {
    this.#bytes = bytes
  }

  /** Moves to the next valid record. Returns false at the end. */
  next(): boolean {
    while (this.#next < this.#bytes.length) {
      const at = this.#next
      if (this.#isIntact(at)) {
        this.#next = at + this.record.bytes
        return true
      }
      this.damagedCount++
      this.reason ||= this.record.reason || 'the data is not a message'
      this.#next = this.#positionAfterDamage(at)
    }
    return false
  }

  #isIntact(at: number): boolean {
    const { length } = this.#bytes
    // Use the log offset in the record itself, because a response gives no other offset to check it against.
    const offset = length - at >= HEAD_BYTES ? int64At(this.#bytes, at + 28) : 0
    return this.record.read(this.#bytes, at, length, offset) === 'message'
  }

  /**
   * Returns the position after a damaged record. Its length is used if a valid record follows
   * there; otherwise the next record is searched.
   */
  #positionAfterDamage(at: number): number {
    const bytes = this.#bytes
    const end = at + (bytes.length - at >= 4 ? int32At(bytes, at) : 0)
    const isPlausible = end >= at + RECORD_BYTES_MIN && end <= bytes.length
    if (isPlausible && (end === bytes.length || this.#isIntact(end))) return end
    let found = bytes.indexOf(MAGIC_BEGIN, at + MAGIC_AT + 1)
    while (found >= 0 && !this.#isIntact(found - MAGIC_AT)) found = bytes.indexOf(MAGIC_BEGIN, found + 1)
    return found < 0 ? bytes.length : found - MAGIC_AT
  }
}
