import { isUtf8 } from 'node:buffer'
import { MqError } from '../../../../base/errors.ts'
import { DecodedTextCache } from '../../../../protocol/bytes/repeated-text.ts'

/** Limits fields per request. A two-byte field can become an object, so size alone does not bound the cost. */
const FIELDS_MAX = 300_000

/** Limits nested protobuf messages per request. Enough for a send of 10,000 messages. */
const MESSAGES_MAX = 80_000

const [VARINT, FIXED_64, SIZED, FIXED_32] = [0, 1, 2, 5]

const VARINT_BYTES_MAX = 10

/** Cache of decoded strings, indexed by length. Most requests repeat the names of the previous request. */
const stringCache = new DecodedTextCache()
const STRING_CACHE_SIZE = 64

/** Reads protobuf's wire format. All methods throw MqError badBody if the bytes are invalid. */
export class WireReader {
  readonly #bytes: Buffer
  #at = 0
  /** End position of the nested message that is being read. */
  #end: number
  #fieldCount = 0
  #messageCount = 0
  /** Bits 32 to 63 of the last varint. */
  #high = 0

  constructor(bytes: Buffer) {
    this.#bytes = bytes
    this.#end = bytes.length
  }

  /** Returns number and wire type of the next field, or 0 at the end of the message. */
  tag(): number {
    if (this.#at === this.#end) return 0
    if (++this.#fieldCount > FIELDS_MAX)
      throw new MqError('badBody', `the request has more than ${FIELDS_MAX} fields: send it in parts`)
    const tag = this.int32()
    if (tag < 8 || this.#high !== 0) throw this.#invalidError('an invalid field number')
    return tag
  }

  int32(): number {
    const first = this.#at < this.#end ? (this.#bytes[this.#at] as number) : 0x80
    this.#high = 0
    if (first >= 0x80) return this.#readMultiByteInt32()
    this.#at++
    return first
  }

  #readMultiByteInt32(): number {
    const bytes = this.#bytes
    let low = 0
    for (let index = 0; index < VARINT_BYTES_MAX && this.#at < this.#end; index++) {
      const byte = bytes[this.#at++] as number
      const bits = byte & 0x7f
      if (index <= 4) low |= bits << (7 * index)
      if (index >= 4) this.#high |= index === 4 ? bits >> 4 : bits << (7 * index - 32)
      if (byte < 0x80) return low
    }
    throw this.#invalidError('an incomplete number')
  }

  /** Reads a 64-bit integer. Values beyond 2^53 are rounded. */
  int64(): number {
    const low = this.int32() >>> 0
    return this.#high * 2 ** 32 + low
  }

  bool(): boolean {
    return this.int32() !== 0 || this.#high !== 0
  }

  float(): number {
    return this.#bytes.readFloatLE(this.#advance(4))
  }

  /** Reads a `bytes` field. Returns a view of the input, not a copy. */
  bytes(): Buffer {
    const at = this.#advance(this.#readLength())
    return this.#bytes.subarray(at, this.#at)
  }

  string(): string {
    const at = this.#advance(this.#readLength())
    const text = stringCache.at((this.#at - at) % STRING_CACHE_SIZE, this.#bytes, at, this.#at)
    if (text.includes('\ufffd') && !isUtf8(this.#bytes.subarray(at, this.#at)))
      throw this.#invalidError('a text that is not UTF-8')
    return text
  }

  message<Value>(read: (reader: WireReader) => Value): Value {
    if (++this.#messageCount > MESSAGES_MAX)
      throw new MqError(
        'badBody',
        `the request has more than ${MESSAGES_MAX} nested messages: send it in parts`,
      )
    const outerEnd = this.#enter()
    const value = read(this)
    this.#end = outerEnd
    return value
  }

  /** Reads a packed list of numbers. */
  int32s(into: number[]): void {
    const outerEnd = this.#enter()
    for (; this.#at < this.#end && this.#fieldCount < FIELDS_MAX; this.#fieldCount++) into.push(this.int32())
    if (this.#at < this.#end) throw this.#invalidError('too long a list')
    this.#end = outerEnd
  }

  /** Reads one entry of a `map<string, string>`. */
  entry(into: Map<string, string>): void {
    const outerEnd = this.#enter()
    let key = ''
    let value = ''
    for (let tag = this.tag(); tag !== 0; tag = this.tag()) {
      if (tag === (1 << 3) + SIZED) key = this.string()
      else if (tag === (2 << 3) + SIZED) value = this.string()
      else this.skip(tag)
    }
    into.set(key, value)
    this.#end = outerEnd
  }

  /** Skips an unknown field. */
  skip(tag: number): void {
    const type = tag & 7
    if (type === VARINT) this.int32()
    else if (type === SIZED) this.#advance(this.#readLength())
    else if (type === FIXED_64) this.#advance(8)
    else if (type === FIXED_32) this.#advance(4)
    else throw this.#invalidError(`the unknown wire type ${type}`)
  }

  /** Enters a nested message. @returns the end position of the enclosing message */
  #enter(): number {
    const outerEnd = this.#end
    const length = this.#readLength()
    this.#end = this.#at + length
    return outerEnd
  }

  #readLength(): number {
    const length = this.int32()
    if (length < 0 || this.#high !== 0 || length > this.#end - this.#at)
      throw this.#invalidError('a field that is longer than its message')
    return length
  }

  /** Advances by `bytes`. @returns the previous position */
  #advance(bytes: number): number {
    if (bytes > this.#end - this.#at) throw this.#invalidError('an incomplete field')
    this.#at += bytes
    return this.#at - bytes
  }

  #invalidError(what: string): MqError {
    return new MqError('badBody', `the request is not valid protobuf: it has ${what} before byte ${this.#at}`)
  }
}
