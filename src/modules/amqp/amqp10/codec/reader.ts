import { MqError } from '../../../../base/errors.ts'
import { byteAt, int32At, int64At, uint16At } from '../../../../protocol/bytes/big-endian.ts'
import { isAscii } from '../../../../protocol/bytes/repeated-text.ts'
import { descriptorOf } from './descriptors.ts'
import { isText, narrow, T, WIDE } from './type-codes.ts'

export const NO_BYTES: Buffer = Buffer.alloc(0)

/** An array of null, true, false, zero or empty lists needs no bytes for its items, so ten bytes can announce billions. */
const BYTELESS_ITEMS_MAX = 4096

/** By code: the bytes of a value, or of its size. -1 for an unknown code. */
const WIDTHS = new Int8Array(256).fill(-1)
for (const code of Object.values(T))
  WIDTHS[code] = [0, 1, 2, 4, 8, 16, 1, 4, 1, 4, 1, 4][(code >> 4) - 4] ?? -1

/**
 * Reads values from a range of a buffer. At the end each value is null, like the omitted fields of a list.
 * Methods throw MqError badFrame.
 */
export class Reader {
  readonly buffer: Buffer
  readonly end: number
  at: number
  /** The number of items that a reader from `contentOf` should have. */
  count = 0
  /** By how many items the arrays that were entered exceed their bytes, at all depths. */
  bytelessCount = 0
  /** The outermost reader, which has that count. Undefined in that reader. */
  readonly #outer: Reader | undefined

  constructor(buffer = NO_BYTES, at = 0, end = buffer.length, outer?: Reader) {
    this.#outer = outer
    this.buffer = buffer
    this.at = at
    this.end = end
  }

  get hasMore(): boolean {
    return this.at < this.end
  }

  peek(): number {
    return this.at < this.end ? byteAt(this.buffer, this.at) : T.null
  }

  code(): number {
    return this.at < this.end ? byteAt(this.buffer, this.at++) : T.null
  }

  /** Like `code`, but skips descriptors. */
  plainCode(): number {
    let code = this.code()
    for (; code === T.described; code = byteAt(this.buffer, this.#take(1))) this.pass(this.code())
    return code
  }

  /** Skips the value after a code. @returns where its content begins */
  pass(code: number): number {
    const width = WIDTHS[code] as number
    if (width < 0) throw undecodable(`0x${code.toString(16)} is not a type`)
    return this.#take(code < T.binary8 ? width : this.#size(code))
  }

  skip(count = 1): this {
    for (let left = count; left > 0 && this.at < this.end; left--) this.pass(this.plainCode())
    return this
  }

  /** Returns a view of the encoded value, which is empty at the end. */
  encoded(): Buffer {
    return this.buffer.subarray(this.at, this.skip().at)
  }

  /** Reads a descriptor. @returns -1 for null */
  descriptor(): number {
    const code = this.code()
    if (code === T.null) return -1
    if (code !== T.described) throw mistyped(code, 'a described value')
    const descriptor = isText(this.peek()) ? descriptorOf(this.text() ?? '') : this.integer(0)
    if (!this.hasMore) throw undecodable('a descriptor has no value')
    return descriptor
  }

  /** Reads an integer of any type, or a timestamp. It is rounded above 2^53. */
  integer(fallback = -1): number {
    const code = this.code()
    return code === T.null ? fallback : this.integerOf(code)
  }

  integerOf(code: number): number {
    const { buffer } = this
    const at = this.pass(code)
    switch (code) {
      case T.smallUlong:
      case T.smallUint:
      case T.ubyte:
        return byteAt(buffer, at)
      case T.uint0:
      case T.ulong0:
        return 0
      case T.uint:
        return int32At(buffer, at) >>> 0
      case T.byte:
      case T.smallInt:
      case T.smallLong:
        return buffer.readInt8(at)
      case T.long:
      case T.timestamp:
        return int64At(buffer, at)
      case T.ushort:
        return uint16At(buffer, at)
      case T.short:
        return buffer.readInt16BE(at)
      case T.int:
        return int32At(buffer, at)
      case T.ulong:
        return Number(buffer.readBigUInt64BE(at))
      default:
        throw mistyped(code, 'an integer')
    }
  }

  flag(): boolean {
    const code = this.code()
    if (code === T.boolean) return this.buffer[this.#take(1)] !== 0
    if (code < T.null || code > T.false) throw mistyped(code, 'a boolean')
    return code === T.true
  }

  /** Skips a string or a symbol. @returns where its bytes begin; -1 for null */
  passText(): number {
    const code = this.code()
    if (code === T.null) return -1
    if (!isText(code)) throw mistyped(code, 'a text')
    return this.pass(code)
  }

  /** Whether the bytes from `at` to the position are this ASCII text. */
  hasPassed(at: number, text: string): boolean {
    return this.at - at === text.length && isAscii(this.buffer, at, text)
  }

  /** @param likely is returned without decoding if it is the same */
  text(likely = ''): string | undefined {
    const at = this.passText()
    if (at < 0) return undefined
    return this.hasPassed(at, likely) ? likely : this.buffer.toString('utf8', at, this.at)
  }

  /** Returns a view. */
  binary(): Buffer | undefined {
    const code = this.code()
    if (code === T.null) return undefined
    if (narrow(code) !== T.binary8) throw mistyped(code, 'a binary')
    return this.buffer.subarray(this.pass(code), this.at)
  }

  list(): Reader {
    const code = this.code()
    if (code === T.null || code === T.list0) return NO_ITEMS
    if (narrow(code) !== T.list8) throw mistyped(code, 'a list')
    return this.contentOf(code)
  }

  /** Keys and values alternate. */
  map(): Reader {
    const code = this.code()
    if (code === T.null) return NO_ITEMS
    if (narrow(code) !== T.map8) throw mistyped(code, 'a map')
    return this.contentOf(code)
  }

  /** @param code of a list, a map or an array */
  contentOf(code: number): Reader {
    const outer = this.#outer ?? this
    const items = new Reader(this.buffer, this.pass(code), this.at, outer)
    items.count = items.#size(code)
    const excess = items.count - (items.end - items.at)
    if (excess <= 0) return items
    if (code < T.array8 || !items.hasMore) throw undecodable('a value has more items than bytes')
    outer.bytelessCount += excess
    if (outer.bytelessCount > BYTELESS_ITEMS_MAX)
      throw undecodable(`arrays have more than ${BYTELESS_ITEMS_MAX} items that take no bytes`)
    return items
  }

  #size(code: number): number {
    return code & WIDE ? int32At(this.buffer, this.#take(4)) >>> 0 : byteAt(this.buffer, this.#take(1))
  }

  #take(bytes: number): number {
    const { at } = this
    if (bytes > this.end - at) throw undecodable('a value is longer than its frame or list')
    this.at = at + bytes
    return at
  }
}

export const NO_ITEMS: Reader = new Reader()

export function undecodable(problem: string): MqError {
  return new MqError('badFrame', `cannot decode: ${problem}`)
}

function mistyped(code: number, expected: string): MqError {
  return undecodable(`expected ${expected}, got the type 0x${code.toString(16)}`)
}
