/** Size of the write buffer that is reused between messages. */
const REUSED_BUFFER_BYTES = 256 * 1024

/** Shorter texts are copied by a loop, which is faster than a Node.js call. */
const SHORT_LENGTH_MAX = 42

const VARINT_BYTES_MAX = 10

/** Writes protobuf's wire format. A `tag` is the number of a field, times 8, plus its wire type. */
export class WireWriter {
  readonly #reusedBuffer = Buffer.allocUnsafeSlow(REUSED_BUFFER_BYTES)
  #buffer = this.#reusedBuffer
  #at = 0

  /** Number of bytes since the last `take`. */
  get length(): number {
    return this.#at
  }

  /** Returns the written bytes, and resets the writer. */
  take(): Buffer {
    const written = this.#buffer.subarray(0, this.#at)
    const isKept = this.#buffer === this.#reusedBuffer
    this.clear()
    return isKept ? Buffer.from(written) : written
  }

  /** Discards the written bytes. Must be called after an error, or the next client would receive them. */
  clear(): void {
    this.#buffer = this.#reusedBuffer
    this.#at = 0
  }

  /** Writes a message with gRPC's prefix: a zero for "not compressed", and its length in four bytes. */
  framed<Value>(write: (writer: WireWriter, value: Value) => void, value: Value): void {
    this.#reserve(5)
    const at = this.#at
    this.#at += 5
    write(this, value)
    this.#buffer[at] = 0
    this.#buffer.writeUInt32BE(this.#at - at - 5, at + 1)
  }

  /** Writes fields that are encoded already. */
  raw(bytes: Buffer): void {
    this.#reserve(bytes.length)
    this.#buffer.set(bytes, this.#at)
    this.#at += bytes.length
  }

  /** Writes an integer of any size, or an enum. */
  integer(tag: number, value: number): void {
    this.#writeTag(tag)
    this.#integer(value)
  }

  bool(tag: number, value: boolean): void {
    this.integer(tag, value ? 1 : 0)
  }

  float(tag: number, value: number): void {
    this.#writeTag(tag)
    this.#at = this.#buffer.writeFloatLE(value, this.#at)
  }

  bytes(tag: number, value: Buffer): void {
    this.integer(tag, value.length)
    this.raw(value)
  }

  string(tag: number, value: string): void {
    this.#writeTag(tag)
    if (value.length <= SHORT_LENGTH_MAX && this.#tryWriteAscii(value)) return
    const bytes = Buffer.byteLength(value)
    this.#unsigned(bytes)
    this.#reserve(bytes)
    this.#at += this.#buffer.write(value, this.#at, bytes)
  }

  message<Value>(tag: number, write: (writer: WireWriter, value: Value) => void, value: Value): void {
    const at = this.#beginDelimited(tag)
    write(this, value)
    this.#endDelimited(at)
  }

  /** Writes a packed list of numbers. */
  integers(tag: number, values: readonly number[]): void {
    const at = this.#beginDelimited(tag)
    this.#reserve(values.length * VARINT_BYTES_MAX)
    for (const value of values) this.#integer(value)
    this.#endDelimited(at)
  }

  /** Writes a `map<string, string>`. */
  entries(tag: number, map: ReadonlyMap<string, string>): void {
    for (const [key, value] of map) {
      const at = this.#beginDelimited(tag)
      this.string(10, key)
      this.string(18, value)
      this.#endDelimited(at)
    }
  }

  /** Writes the tag, and reserves space for a number or a short string. */
  #writeTag(tag: number): void {
    this.#reserve(VARINT_BYTES_MAX + SHORT_LENGTH_MAX)
    this.#unsigned(tag)
  }

  /** Begins a length-delimited field, reserving one byte for the length. @returns the content's position */
  #beginDelimited(tag: number): number {
    this.#writeTag(tag)
    return ++this.#at
  }

  #endDelimited(at: number): void {
    const length = this.#at - at
    let moreBytes = 0
    for (let rest = length >>> 7; rest > 0; rest >>>= 7) moreBytes++
    if (moreBytes > 0) {
      this.#reserve(moreBytes)
      this.#buffer.copyWithin(at + moreBytes, at, this.#at)
    }
    this.#at = at - 1
    this.#unsigned(length)
    this.#at += length
  }

  /** Writes a short ASCII string. @returns false, having written nothing, if it has other characters */
  #tryWriteAscii(text: string): boolean {
    const buffer = this.#buffer
    let at = this.#at
    buffer[at++] = text.length
    for (let index = 0; index < text.length; index++) {
      const code = text.charCodeAt(index)
      if (code > 0x7f) return false
      buffer[at++] = code
    }
    this.#at = at
    return true
  }

  #integer(value: number): void {
    if (value >= 0 && value < 2 ** 64) {
      this.#unsigned(value)
      return
    }
    // `BigInt` throws if the value is not an integer.
    let rest = BigInt.asUintN(64, BigInt(value))
    for (; rest > 0x7fn; rest >>= 7n) this.#buffer[this.#at++] = Number(rest & 0x7fn) | 0x80
    this.#buffer[this.#at++] = Number(rest)
  }

  #unsigned(value: number): void {
    let rest = value
    for (; rest > 0x7f; rest = Math.floor(rest / 0x80)) this.#buffer[this.#at++] = (rest & 0x7f) | 0x80
    this.#buffer[this.#at++] = rest
  }

  #reserve(bytes: number): void {
    if (this.#at + bytes <= this.#buffer.length) return
    const grown = Buffer.allocUnsafeSlow(this.#at + bytes + Math.max(this.#at, 4096))
    this.#buffer.copy(grown, 0, 0, this.#at)
    this.#buffer = grown
  }
}
