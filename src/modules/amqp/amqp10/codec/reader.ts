import { MqError } from '../../../../base/errors.ts'
import { byteAt, int32At, int64At, uint16At } from '../../../../protocol/bytes/big-endian.ts'
import { equalsAscii } from '../../../../protocol/bytes/repeated-text.ts'
import { descriptorOf } from './descriptors.ts'
import { isText, narrow, T, WIDE_SIZE_BIT } from './type-codes.ts'

export const NO_BYTES: Buffer = Buffer.alloc(0)

/** The most array items that take no bytes, such as nulls. Otherwise ten bytes of input could declare billions. */
const BYTELESS_ITEMS_MAX = 4096

/** The byte width of a value or of its size prefix, by type code. -1 for an unknown code. */
const WIDTHS = new Int8Array(256).fill(-1)
for (const code of Object.values(T))
  WIDTHS[code] = [0, 1, 2, 4, 8, 16, 1, 4, 1, 4, 1, 4][(code >> 4) - 4] ?? -1

/**
 * Reads AMQP 1.0 values from a buffer. Past the end it returns null, as for omitted fields. Throws MqError badFrame.
 */
export class Reader {
  readonly buffer: Buffer
  readonly end: number
  at: number
  /** The declared item count of the list, map or array that this reader is in. */
  count = 0
  /** Counts the array items read so far that take no bytes, such as nulls, including those in nested arrays. */
  bytelessCount = 0
  /** The outermost reader, which keeps `bytelessCount`. Undefined in the outermost reader itself. */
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

  /** Reads the next type code, and skips any descriptors before it. */
  plainCode(): number {
    let code = this.code()
    for (; code === T.described; code = byteAt(this.buffer, this.#advance(1))) this.skipContent(this.code())
    return code
  }

  /** Skips the value whose type code was just read. @returns the offset of its content */
  skipContent(code: number): number {
    const width = WIDTHS[code] as number
    if (width < 0) throw undecodable(`0x${code.toString(16)} is not a type`)
    return this.#advance(code < T.binary8 ? width : this.#readSize(code))
  }

  skip(count = 1): this {
    for (let left = count; left > 0 && this.at < this.end; left--) this.skipContent(this.plainCode())
    return this
  }

  /** Returns the next value still encoded and without copying, or an empty buffer at the end. */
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

  /** Reads an integer of any type, or a timestamp. Values above 2^53 lose precision. */
  integer(fallback = -1): number {
    const code = this.code()
    return code === T.null ? fallback : this.integerOf(code)
  }

  integerOf(code: number): number {
    const { buffer } = this
    const at = this.skipContent(code)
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
    if (code === T.boolean) return this.buffer[this.#advance(1)] !== 0
    if (code < T.null || code > T.false) throw mistyped(code, 'a boolean')
    return code === T.true
  }

  /** Skips a string or a symbol. @returns where its bytes begin; -1 for null */
  skipText(): number {
    const code = this.code()
    if (code === T.null) return -1
    if (!isText(code)) throw mistyped(code, 'a text')
    return this.skipContent(code)
  }

  /** Whether the bytes that were just skipped, starting at offset `at`, equal this ASCII text. */
  skippedEquals(at: number, text: string): boolean {
    return this.at - at === text.length && equalsAscii(this.buffer, at, text)
  }

  /** Reads a string or symbol. @param likely returned without decoding if the bytes are the same */
  text(likely = ''): string | undefined {
    const at = this.skipText()
    if (at < 0) return undefined
    return this.skippedEquals(at, likely) ? likely : this.buffer.toString('utf8', at, this.at)
  }

  /** Reads a binary without copying it. */
  binary(): Buffer | undefined {
    const code = this.code()
    if (code === T.null) return undefined
    if (narrow(code) !== T.binary8) throw mistyped(code, 'a binary')
    return this.buffer.subarray(this.skipContent(code), this.at)
  }

  list(): Reader {
    const code = this.code()
    if (code === T.null || code === T.list0) return NO_ITEMS
    if (narrow(code) !== T.list8) throw mistyped(code, 'a list')
    return this.contentOf(code)
  }

  /** Returns a reader for a map's items, in which keys and values alternate. */
  map(): Reader {
    const code = this.code()
    if (code === T.null) return NO_ITEMS
    if (narrow(code) !== T.map8) throw mistyped(code, 'a map')
    return this.contentOf(code)
  }

  /** Returns a reader for the items of a list, map or array. @param code its type code */
  contentOf(code: number): Reader {
    const outer = this.#outer ?? this
    const items = new Reader(this.buffer, this.skipContent(code), this.at, outer)
    items.count = items.#readSize(code)
    const excess = items.count - (items.end - items.at)
    if (excess <= 0) return items
    if (code < T.array8 || !items.hasMore) throw undecodable('a value has more items than bytes')
    outer.bytelessCount += excess
    if (outer.bytelessCount > BYTELESS_ITEMS_MAX)
      throw undecodable(`arrays have more than ${BYTELESS_ITEMS_MAX} items that take no bytes`)
    return items
  }

  #readSize(code: number): number {
    return code & WIDE_SIZE_BIT
      ? int32At(this.buffer, this.#advance(4)) >>> 0
      : byteAt(this.buffer, this.#advance(1))
  }

  #advance(bytes: number): number {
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
