import { putInt16, putInt32, putInt64 } from '../../../../protocol/bytes/big-endian.ts'
import { T, WIDE_SIZE_BIT } from './type-codes.ts'

/** Encodes AMQP 1.0 values into a growing buffer, and counts list and map items. Undefined becomes null. */
export class Writer {
  buffer: Buffer = Buffer.allocUnsafe(256)
  at = 0
  #count = 0
  /** A stack with two numbers per open list or map: its position, and its parent's item count. */
  readonly #openContainers: number[] = []

  get bytes(): Buffer {
    return this.buffer.subarray(0, this.at)
  }

  reset(): this {
    this.at = 0
    this.#count = 0
    return this
  }

  /** Writes a type code and reserves `bytes` after it, which can replace `buffer`. @returns their offset */
  writeTypeCode(code: number, bytes: number): number {
    const at = this.#reserve(1 + bytes)
    this.buffer[at] = code
    this.#count++
    return at + 1
  }

  null(count = 1): this {
    for (let left = count; left > 0; left--) this.writeTypeCode(T.null, 0)
    return this
  }

  flag(value: boolean): this {
    this.writeTypeCode(value ? T.true : T.false, 0)
    return this
  }

  int8(code: number, value: number): this {
    const at = this.writeTypeCode(code, 1)
    this.buffer[at] = value
    return this
  }

  int16(code: number, value: number): this {
    const at = this.writeTypeCode(code, 2)
    putInt16(this.buffer, at, value)
    return this
  }

  int32(code: number, value: number): this {
    const at = this.writeTypeCode(code, 4)
    putInt32(this.buffer, at, value)
    return this
  }

  int64(code: number, value: number | bigint | undefined): this {
    if (value === undefined) return this.null()
    const at = this.writeTypeCode(code, 8)
    if (typeof value === 'number') putInt64(this.buffer, at, value)
    else this.buffer.writeBigUInt64BE(BigInt.asUintN(64, value), at)
    return this
  }

  /** Writes a uint modulo 2^32, so that serial numbers wrap around. */
  uint(value: number | undefined): this {
    if (value === undefined) return this.null()
    return value >>> 8 === 0 ? this.int8(T.smallUint, value) : this.int32(T.uint, value)
  }

  /** Writes a number as a 4-byte binary, for delivery tags and transaction ids. */
  tag(value: number): this {
    const at = this.sized(T.binary8, 4).#reserve(4)
    putInt32(this.buffer, at, value)
    return this
  }

  /** Writes the type and size of a binary, string or symbol. The caller must write its bytes next. */
  sized(code: number, bytes: number): this {
    return bytes < 256 ? this.int8(code, bytes) : this.int32(code | WIDE_SIZE_BIT, bytes)
  }

  binary(value: Buffer): this {
    return this.sized(T.binary8, value.length).raw(value)
  }

  text(value: string | undefined, code: number = T.string8): this {
    if (value === undefined) return this.null()
    const bytes = Buffer.byteLength(value)
    const at = this.sized(code, bytes).#reserve(bytes)
    this.buffer.write(value, at)
    return this
  }

  symbol(value: string | undefined): this {
    return this.text(value, T.symbol8)
  }

  /** Writes an array of symbols. @param values must be short ASCII texts */
  symbols(values: readonly string[], code: number = T.symbol8): this {
    if (values.length === 0) return this.null()
    this.#begin(T.array32).writeTypeCode(code, 0)
    for (const value of values) this.raw(Buffer.from(String.fromCharCode(value.length) + value))
    this.#count = values.length
    return this.end()
  }

  /** Appends an already encoded value, such as a result of `Reader.encoded`. */
  encoded(value: Buffer): this {
    if (value.length === 0) return this.null()
    this.#count++
    return this.raw(value)
  }

  /** Appends bytes without counting them as a list or map item. */
  raw(source: Buffer, from = 0, end = source.length): this {
    const at = this.#reserve(end - from)
    source.copy(this.buffer, at, from, end)
    return this
  }

  /** Writes the descriptor for the next value. */
  descriptor(descriptor: number): this {
    this.writeTypeCode(T.described, 0)
    this.#count -= 2
    return descriptor < 256 ? this.int8(T.smallUlong, descriptor) : this.int64(T.ulong, descriptor)
  }

  list(descriptor?: number): this {
    return this.#begin(T.list32, descriptor)
  }

  map(descriptor?: number): this {
    return this.#begin(T.map32, descriptor)
  }

  /** Ends the innermost list or map. */
  end(): this {
    const outerCount = this.#openContainers.pop() as number
    const at = this.#openContainers.pop() as number
    if (this.#count === 0 && this.buffer[at - 1] === T.list32) {
      this.buffer[at - 1] = T.list0
      this.at = at
    } else {
      putInt32(this.buffer, at, this.at - at - 4)
      putInt32(this.buffer, at + 4, this.#count)
    }
    this.#count = outerCount
    return this
  }

  #begin(code: number, descriptor?: number): this {
    if (descriptor !== undefined) this.descriptor(descriptor)
    this.#openContainers.push(this.writeTypeCode(code, 8), this.#count)
    this.#count = 0
    return this
  }

  #reserve(bytes: number): number {
    const { at } = this
    if (at + bytes > this.buffer.length) this.buffer = Buffer.concat([this.bytes], 2 * at + bytes + 64)
    this.at = at + bytes
    return at
  }
}
