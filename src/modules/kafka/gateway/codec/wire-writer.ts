import { empty } from '../../../../base/empty.ts'
import { type Output, UNCOPIED_BYTES_MIN } from '../../../../transport/output.ts'

const FIRST_BYTES = 4096

/** A larger buffer is not kept for the next message. */
const KEPT_BYTES_MAX = 256 * 1024

/** Longer values are copied only once, by `moveTo` or `take`. */
const COPIED_BYTES_MAX = 512

const STRING_BYTES_MAX = 0x7fff

/** Each of very many items can fail with a text that quotes a long name. */
const ERROR_TEXTS_LENGTH_MAX = 64 * 1024

/** Writes Kafka's primitive types. It is reused for each message. */
export class WireWriter {
  /** See `WireReader`. */
  isFlexible = false
  /** The first field `errorCode` of the message that is not 0. */
  errorCode = 0
  #buffer = Buffer.allocUnsafeSlow(FIRST_BYTES)
  #at = 0
  /** Long values, and the places in `#buffer` before which they belong. */
  readonly #inserts: Buffer[] = []
  readonly #insertsAt: number[] = []
  /** The inserts that `moveTo` does not copy. */
  readonly #uncopied: Buffer[] = []
  #insertedBytes = 0
  #errorTextsLength = 0

  /** Number of bytes that were written. */
  get size(): number {
    return this.#at + this.#insertedBytes
  }

  begin(isFlexible = false): this {
    this.isFlexible = isFlexible
    this.errorCode = 0
    this.#at = 0
    this.#errorTextsLength = 0
    this.#insertedBytes = 0
    empty(this.#inserts)
    empty(this.#insertsAt)
    empty(this.#uncopied)
    if (this.#buffer.length > KEPT_BYTES_MAX) this.#buffer = Buffer.allocUnsafeSlow(FIRST_BYTES)
    return this
  }

  int8(value: number): void {
    this.#at = this.#room(1).writeInt8(value, this.#at)
  }

  int16(value: number): void {
    this.#at = this.#room(2).writeInt16BE(value, this.#at)
  }

  int32(value: number): void {
    this.#at = this.#room(4).writeInt32BE(value, this.#at)
  }

  int64(value: number): void {
    // the largest int64 was rounded up when it was read
    const isLargest = value >= 2 ** 63
    const high = isLargest ? 0x7fffffff : Math.floor(value / 2 ** 32)
    this.int32(high)
    this.int32(isLargest ? -1 : (value - high * 2 ** 32) | 0)
  }

  uvarint(value: number): void {
    const buffer = this.#room(5)
    let rest = value
    for (; rest >= 0x80; rest >>>= 7) buffer[this.#at++] = (rest & 0x7f) | 0x80
    buffer[this.#at++] = rest
  }

  /** The length of bytes or of an array; -1 for null. */
  length(length: number): void {
    if (this.isFlexible) this.uvarint(length + 1)
    else this.int32(length)
  }

  /** A text that is too long for the format is cut. */
  string(value: string | null): void {
    const length = value === null ? -1 : Math.min(Buffer.byteLength(value), STRING_BYTES_MAX)
    if (this.isFlexible) this.uvarint(length + 1)
    else this.int16(length)
    if (value === null) return
    const written = this.#room(length).write(value, this.#at, length)
    if (written < length) this.#buffer.fill(' ', this.#at + written, this.#at + length)
    this.#at += length
  }

  /** Counts the text of an error. @returns whether the message has room for it */
  admitsErrorText({ length }: string): boolean {
    this.#errorTextsLength += length
    return this.#errorTextsLength <= ERROR_TEXTS_LENGTH_MAX
  }

  /** The value must not change before `moveTo` or `take`. */
  bytes(value: Buffer | null): void {
    this.length(value === null ? -1 : value.length)
    if (value !== null) this.raw(value)
  }

  /** Like `bytes`, without the length. */
  raw(value: Buffer): void {
    if (value.length <= COPIED_BYTES_MAX) {
      this.#room(value.length).set(value, this.#at)
      this.#at += value.length
      return
    }
    this.#inserts.push(value)
    this.#insertsAt.push(this.#at)
    this.#insertedBytes += value.length
  }

  /** Like `raw`, for bytes in memory from `Output.take`. */
  prepared(value: Buffer): void {
    this.raw(value)
    if (value.length >= UNCOPIED_BYTES_MIN) this.#uncopied.push(value)
  }

  noTags(): void {
    if (this.isFlexible) this.int8(0)
  }

  /** Sets the first four bytes to the number of those that follow. */
  endFrame(): void {
    this.#buffer.writeInt32BE(this.size - 4, 0)
  }

  /** Appends all `size` bytes, and begins again. */
  moveTo(output: Output): void {
    if (this.#uncopied.length === 0) output.reserve(this.size)
    let from = 0
    for (const [index, insert] of this.#inserts.entries()) {
      const end = this.#insertsAt[index] as number
      output.append(this.#buffer, from, end)
      if (this.#uncopied.includes(insert)) output.appendUncopied(insert)
      else output.append(insert)
      from = end
    }
    output.append(this.#buffer, from, this.#at)
    this.begin()
  }

  /** Like `moveTo`, to a new buffer. */
  take(): Buffer {
    const bytes = Buffer.allocUnsafe(this.size)
    let [from, at] = [0, 0]
    for (const [index, insert] of this.#inserts.entries()) {
      const end = this.#insertsAt[index] as number
      at += this.#buffer.copy(bytes, at, from, end)
      at += insert.copy(bytes, at)
      from = end
    }
    this.#buffer.copy(bytes, at, from, this.#at)
    this.begin()
    return bytes
  }

  #room(bytes: number): Buffer {
    if (this.#at + bytes > this.#buffer.length) {
      const grown = Buffer.allocUnsafeSlow(2 * (this.#at + bytes))
      this.#buffer.copy(grown, 0, 0, this.#at)
      this.#buffer = grown
    }
    return this.#buffer
  }
}
