import { clearList } from '../../../../base/clear-list.ts'
import { type Output, UNCOPIED_BYTES_MIN } from '../../../../transport/output.ts'

const INITIAL_BUFFER_BYTES = 4096

/** If the write buffer grows beyond this size, it is not reused for the next message. */
const KEPT_BYTES_MAX = 256 * 1024

/** Byte values longer than this bypass the write buffer, so that they are copied only once. */
const COPIED_BYTES_MAX = 512

const STRING_BYTES_MAX = 0x7fff

/** The limit for all error texts of one response, because thousands of items can each fail with a long text. */
const ERROR_TEXTS_LENGTH_MAX = 64 * 1024

/** Writes Kafka's primitive types. One instance is reused for many messages. */
export class WireWriter {
  /** Whether Kafka's flexible encoding applies: lengths are varints, and structures end with tagged fields. */
  isFlexible = false
  /** The first non-zero `errorCode` field written in the current message. */
  errorCode = 0
  #buffer = Buffer.allocUnsafeSlow(INITIAL_BUFFER_BYTES)
  #at = 0
  /** Long byte values that bypass `#buffer`. `#insertsAt` has their positions in it. */
  readonly #inserts: Buffer[] = []
  readonly #insertsAt: number[] = []
  /** The long values that `moveTo` passes to the output without copying. */
  readonly #uncopied: Buffer[] = []
  #insertedBytes = 0
  #errorTextsLength = 0

  get size(): number {
    return this.#at + this.#insertedBytes
  }

  begin(isFlexible = false): this {
    this.isFlexible = isFlexible
    this.errorCode = 0
    this.#at = 0
    this.#errorTextsLength = 0
    this.#insertedBytes = 0
    clearList(this.#inserts)
    clearList(this.#insertsAt)
    clearList(this.#uncopied)
    if (this.#buffer.length > KEPT_BYTES_MAX) this.#buffer = Buffer.allocUnsafeSlow(INITIAL_BUFFER_BYTES)
    return this
  }

  int8(value: number): void {
    this.#at = this.#ensureCapacity(1).writeInt8(value, this.#at)
  }

  int16(value: number): void {
    this.#at = this.#ensureCapacity(2).writeInt16BE(value, this.#at)
  }

  int32(value: number): void {
    this.#at = this.#ensureCapacity(4).writeInt32BE(value, this.#at)
  }

  int64(value: number): void {
    // The largest int64 is rounded up to 2^63 when it is read, so map that value back.
    const isLargest = value >= 2 ** 63
    const high = isLargest ? 0x7fffffff : Math.floor(value / 2 ** 32)
    this.int32(high)
    this.int32(isLargest ? -1 : (value - high * 2 ** 32) | 0)
  }

  uvarint(value: number): void {
    const buffer = this.#ensureCapacity(5)
    let rest = value
    for (; rest >= 0x80; rest >>>= 7) buffer[this.#at++] = (rest & 0x7f) | 0x80
    buffer[this.#at++] = rest
  }

  /** Writes the length prefix of a byte field or an array; -1 for null. */
  length(length: number): void {
    if (this.isFlexible) this.uvarint(length + 1)
    else this.int32(length)
  }

  /** Writes a string, truncated to the protocol's limit of 32,767 bytes. */
  string(value: string | null): void {
    const length = value === null ? -1 : Math.min(Buffer.byteLength(value), STRING_BYTES_MAX)
    if (this.isFlexible) this.uvarint(length + 1)
    else this.int16(length)
    if (value === null) return
    const written = this.#ensureCapacity(length).write(value, this.#at, length)
    if (written < length) this.#buffer.fill(' ', this.#at + written, this.#at + length)
    this.#at += length
  }

  /** Counts an error text against the message's limit. @returns whether the text may still be written */
  admitsErrorText({ length }: string): boolean {
    this.#errorTextsLength += length
    return this.#errorTextsLength <= ERROR_TEXTS_LENGTH_MAX
  }

  /** Writes a byte field with its length. The value must not change before `moveTo` or `toBuffer`. */
  bytes(value: Buffer | null): void {
    this.length(value === null ? -1 : value.length)
    if (value !== null) this.raw(value)
  }

  /** Writes bytes without a length prefix. They must not change before `moveTo` or `toBuffer`. */
  raw(value: Buffer): void {
    if (value.length <= COPIED_BYTES_MAX) {
      this.#ensureCapacity(value.length).set(value, this.#at)
      this.#at += value.length
      return
    }
    this.#inserts.push(value)
    this.#insertsAt.push(this.#at)
    this.#insertedBytes += value.length
  }

  /** Writes bytes without a length prefix or a copy. They must come from `Output.take`. */
  rawUncopied(value: Buffer): void {
    this.raw(value)
    if (value.length >= UNCOPIED_BYTES_MIN) this.#uncopied.push(value)
  }

  emptyTags(): void {
    if (this.isFlexible) this.int8(0)
  }

  /** Writes the frame's size prefix into the first four bytes. */
  endFrame(): void {
    this.#buffer.writeInt32BE(this.size - 4, 0)
  }

  /** Appends the written message to `output`, and resets the writer. */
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

  /** Returns the written message in a new buffer, and resets the writer. */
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

  #ensureCapacity(bytes: number): Buffer {
    if (this.#at + bytes > this.#buffer.length) {
      const grown = Buffer.allocUnsafeSlow(2 * (this.#at + bytes))
      this.#buffer.copy(grown, 0, 0, this.#at)
      this.#buffer = grown
    }
    return this.#buffer
  }
}
