import { byteAt, putInt16, putInt32, putInt64 } from '../../../../protocol/bytes/big-endian.ts'
import { toModified } from './modified-utf8.ts'
import { VERSION_MAX } from './reader.ts'

const SHORT_TEXT_BYTES_MAX = 0xffff

/** Up to this size, a JavaScript loop copies bytes faster than a native call. */
const LOOP_BYTES_MAX = 64

/** Writes OpenWire values into a buffer that grows. */
export class Writer {
  buffer: Buffer = Buffer.allocUnsafe(256)
  at = 0
  version: number = VERSION_MAX

  get written(): Buffer {
    return this.buffer.subarray(0, this.at)
  }

  reset(version: number = VERSION_MAX): this {
    this.at = 0
    this.version = version
    return this
  }

  /** Reserves bytes, which can replace `buffer`. @returns the offset at which the caller must write them */
  reserve(bytes: number): number {
    const { at, buffer } = this
    this.at += bytes
    if (this.at > buffer.length) {
      this.buffer = Buffer.allocUnsafe(this.at + buffer.length)
      buffer.copy(this.buffer, 0, 0, at)
    }
    return at
  }

  byte(value: number): this {
    const at = this.reserve(1)
    this.buffer[at] = value
    return this
  }

  flag(value: boolean): this {
    return this.byte(value ? 1 : 0)
  }

  /** Writes zero bytes, for fields that are null, false or 0. */
  zeros(count: number): this {
    for (let at = this.reserve(count); at < this.at; at++) this.buffer[at] = 0
    return this
  }

  uint16(value: number): this {
    const at = this.reserve(2)
    putInt16(this.buffer, at, value)
    return this
  }

  int(value: number): this {
    const at = this.reserve(4)
    putInt32(this.buffer, at, value)
    return this
  }

  long(value: number): this {
    const at = this.reserve(8)
    putInt64(this.buffer, at, value)
    return this
  }

  bigint(value: bigint): this {
    const at = this.reserve(8)
    this.buffer.writeBigInt64BE(BigInt.asIntN(64, value), at)
    return this
  }

  raw(source: Buffer, from = 0, end: number = source.length): this {
    const at = this.reserve(end - from)
    const { buffer } = this
    if (end - from > LOOP_BYTES_MAX) source.copy(buffer, at, from, end)
    else for (let index = from; index < end; index++) buffer[at + index - from] = byteAt(source, index)
    return this
  }

  /** Writes a text with a 16-bit size, truncated if it does not fit. */
  shortText(text: string): this {
    const bytes = toModified(text)
    return bytes.length > SHORT_TEXT_BYTES_MAX
      ? this.shortText(text.slice(0, SHORT_TEXT_BYTES_MAX / 3))
      : this.uint16(bytes.length).raw(bytes)
  }

  string(text: string | undefined): this {
    return text === undefined ? this.flag(false) : this.flag(true).shortText(text)
  }

  bytes(bytes: Buffer | undefined): this {
    return bytes ? this.flag(true).int(bytes.length).raw(bytes) : this.flag(false)
  }

  /** Writes the start of an object: its not-null flag and type. */
  type(type: number): this {
    return this.flag(true).byte(type)
  }
}
