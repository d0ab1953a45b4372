import { MqError } from '../../../../base/errors.ts'
import { unpooledCopy } from '../../../../base/own-memory.ts'
import { ByteReader, NO_BYTES } from '../../../../protocol/bytes/byte-reader.ts'

/** Maximum array items in one request. Each item becomes an object, so millions would exhaust memory. */
export const ITEMS_MAX = 200_000

/** Beyond this many items in a request, byte fields are copied into pooled memory instead of separate buffers. */
const OWN_COPIES_MAX = 20_000

/** Reads Kafka's primitive types, which are big-endian. All methods throw MqError badBody at the end of the data. */
export class WireReader extends ByteReader {
  /** Whether Kafka's flexible encoding applies: lengths are varints, and structures end with tagged fields. */
  isFlexible = false
  #itemsLeft = 0

  begin(buffer: Buffer, at: number, end: number, isFlexible = false): this {
    this.isFlexible = isFlexible
    this.#itemsLeft = ITEMS_MAX
    return this.set(buffer, at, end)
  }

  protected truncated(): MqError {
    return new MqError('badBody', 'the request ends within a field')
  }

  int8(): number {
    return this.buffer.readInt8(this.skip(1))
  }

  int16(): number {
    return this.buffer.readInt16BE(this.skip(2))
  }

  int32(): number {
    return this.buffer.readInt32BE(this.skip(4))
  }

  /** Reads a 64-bit integer. Values beyond 53 bits are rounded. */
  int64(): number {
    const at = this.skip(8)
    return this.buffer.readInt32BE(at) * 2 ** 32 + this.buffer.readUInt32BE(at + 4)
  }

  uvarint(): number {
    let value = 0
    for (let scale = 1; scale <= 2 ** 28; scale *= 128) {
      const byte = this.buffer[this.skip(1)] as number
      value += (byte & 0x7f) * scale
      if (byte < 0x80) return value
    }
    throw new MqError('badBody', 'a varint has more than five bytes')
  }

  /** Reads the length prefix of a byte field or an array. Negative for null. */
  length(): number {
    return this.isFlexible ? this.uvarint() - 1 : this.int32()
  }

  /** Reads an array length, and counts it against the request's limit of `ITEMS_MAX`. */
  count(): number {
    const count = this.length()
    if (count > 0) this.#itemsLeft -= count
    if (this.#itemsLeft < 0) throw new MqError('badBody', `the request has more than ${ITEMS_MAX} items`)
    return count
  }

  string(): string | null {
    const length = this.isFlexible ? this.uvarint() - 1 : this.int16()
    if (length < 0) return null
    if (length > 0x7fff) throw new MqError('badBody', `a string has ${length} bytes, the maximum is 32767`)
    return this.buffer.toString('utf8', this.skip(length), this.at)
  }

  /** Reads a nullable byte field, as a view into the buffer instead of a copy. */
  bytes(): Buffer | null {
    const length = this.length()
    return length < 0 ? null : this.slice(length)
  }

  copiedBytes(): Buffer | null {
    const view = this.bytes()
    if (!view) return null
    if (view.length === 0) return NO_BYTES
    return ITEMS_MAX - this.#itemsLeft > OWN_COPIES_MAX ? Buffer.from(view) : unpooledCopy(view)
  }

  /** Skips the tagged fields of a structure. This broker uses no tagged field of a request. */
  skipTags(): void {
    if (!this.isFlexible) return
    for (let count = this.uvarint(); count > 0; count--) {
      this.uvarint()
      this.skip(this.uvarint())
    }
  }
}
