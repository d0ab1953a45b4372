import { putInt16, putInt32, putInt64 } from '../../../../protocol/bytes/big-endian.ts'
import { T, WIDE } from './type-codes.ts'

/** Writes values into a buffer that grows, and counts the items of lists and maps. Undefined becomes null. */
export class Writer {
  buffer: Buffer = Buffer.allocUnsafe(256)
  at = 0
  #count = 0
  /** For each open list or map: its position, and the count of its parent. */
  readonly #open: number[] = []

  get bytes(): Buffer {
    return this.buffer.subarray(0, this.at)
  }

  reset(): this {
    this.at = 0
    this.#count = 0
    return this
  }

  /** Begins a value. It can replace `buffer`. @returns the position for these bytes after the code */
  put(code: number, bytes: number): number {
    const at = this.#take(1 + bytes)
    this.buffer[at] = code
    this.#count++
    return at + 1
  }

  null(count = 1): this {
    for (let left = count; left > 0; left--) this.put(T.null, 0)
    return this
  }

  flag(value: boolean): this {
    this.put(value ? T.true : T.false, 0)
    return this
  }

  int8(code: number, value: number): this {
    const at = this.put(code, 1)
    this.buffer[at] = value
    return this
  }

  int16(code: number, value: number): this {
    const at = this.put(code, 2)
    putInt16(this.buffer, at, value)
    return this
  }

  int32(code: number, value: number): this {
    const at = this.put(code, 4)
    putInt32(this.buffer, at, value)
    return this
  }

  int64(code: number, value: number | bigint | undefined): this {
    if (value === undefined) return this.null()
    const at = this.put(code, 8)
    if (typeof value === 'number') putInt64(this.buffer, at, value)
    else this.buffer.writeBigUInt64BE(BigInt.asUintN(64, value), at)
    return this
  }

  /** Takes the value modulo 2^32, as serial numbers need. */
  uint(value: number | undefined): this {
    if (value === undefined) return this.null()
    return value >>> 8 === 0 ? this.int8(T.smallUint, value) : this.int32(T.uint, value)
  }

  /** A number as a binary of four bytes. */
  tag(value: number): this {
    const at = this.sized(T.binary8, 4).#take(4)
    putInt32(this.buffer, at, value)
    return this
  }

  /** Begins a binary, a string or a symbol, whose bytes must follow. */
  sized(code: number, bytes: number): this {
    return bytes < 256 ? this.int8(code, bytes) : this.int32(code | WIDE, bytes)
  }

  binary(value: Buffer): this {
    return this.sized(T.binary8, value.length).raw(value)
  }

  text(value: string | undefined, code: number = T.string8): this {
    if (value === undefined) return this.null()
    const bytes = Buffer.byteLength(value)
    const at = this.sized(code, bytes).#take(bytes)
    this.buffer.write(value, at)
    return this
  }

  symbol(value: string | undefined): this {
    return this.text(value, T.symbol8)
  }

  /** @param values short, and ASCII */
  symbols(values: readonly string[], code: number = T.symbol8): this {
    if (values.length === 0) return this.null()
    this.#begin(T.array32).put(code, 0)
    for (const value of values) this.raw(Buffer.from(String.fromCharCode(value.length) + value))
    this.#count = values.length
    return this.end()
  }

  /** Adds a result of `Reader.encoded`. */
  encoded(value: Buffer): this {
    if (value.length === 0) return this.null()
    this.#count++
    return this.raw(value)
  }

  /** Adds bytes that do not count as an item. */
  raw(source: Buffer, from = 0, end = source.length): this {
    const at = this.#take(end - from)
    source.copy(this.buffer, at, from, end)
    return this
  }

  /** Describes the next value. */
  descriptor(descriptor: number): this {
    this.put(T.described, 0)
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
    const outerCount = this.#open.pop() as number
    const at = this.#open.pop() as number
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
    this.#open.push(this.put(code, 8), this.#count)
    this.#count = 0
    return this
  }

  #take(bytes: number): number {
    const { at } = this
    if (at + bytes > this.buffer.length) this.buffer = Buffer.concat([this.bytes], 2 * at + bytes + 64)
    this.at = at + bytes
    return at
  }
}
