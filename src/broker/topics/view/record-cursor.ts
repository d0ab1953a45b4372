import { int32At } from '../../../protocol/bytes/big-endian.ts'
import type { RecordScan } from '../../../protocol/message/record-scan.ts'
import type { SliceList } from '../../../store/files/slice-list.ts'

const EMPTY_BUFFER: Buffer = Buffer.alloc(0)

/** Size of the reused buffer for a record that spans slices. A larger record gets a temporary buffer. */
const JOINED_BYTES_MAX = 128 * 1024

/** Iterates over the valid records of a read in place. Only a record that spans several slices is copied. */
export class RecordCursor {
  readonly #slices: SliceList
  #sliceIndex = 0
  /** Bytes of the current slice that have been read. */
  #doneBytes = 0
  #joinBuffer = EMPTY_BUFFER

  constructor(slices: SliceList) {
    this.#slices = slices
  }

  rewind(): void {
    this.#sliceIndex = 0
    this.#doneBytes = 0
  }

  /** Reads the next record, which must exist. Its bytes must not be changed, and are valid until the next call. */
  next(record: RecordScan): void {
    const { buffers, ends, starts } = this.#slices
    let at = (starts[this.#sliceIndex] as number) + this.#doneBytes
    while (at >= (ends[this.#sliceIndex] as number)) {
      this.#doneBytes = at - (ends[this.#sliceIndex++] as number)
      at = (starts[this.#sliceIndex] as number) + this.#doneBytes
    }
    const buffer = buffers[this.#sliceIndex] as Buffer
    const leftBytes = (ends[this.#sliceIndex] as number) - at
    const bytes = leftBytes < 4 ? int32At(this.#join(at, 4), 0) : int32At(buffer, at)
    if (bytes <= leftBytes) record.readChecked(buffer, at)
    else record.readChecked(this.#join(at, bytes), 0)
    this.#doneBytes += bytes
  }

  #join(from: number, bytes: number): Buffer {
    const { buffers, ends, starts } = this.#slices
    if (this.#joinBuffer === EMPTY_BUFFER) this.#joinBuffer = Buffer.allocUnsafeSlow(JOINED_BYTES_MAX)
    const joined = bytes <= JOINED_BYTES_MAX ? this.#joinBuffer : Buffer.allocUnsafeSlow(bytes)
    for (let index = this.#sliceIndex, at = from, to = 0; to < bytes; at = starts[++index] as number)
      to += (buffers[index] as Buffer).copy(joined, to, at, Math.min(ends[index] as number, at + bytes - to))
    return joined
  }
}
