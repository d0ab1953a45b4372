// A number has seven bits per byte, the least significant first. A text is its length and UTF-8. An id range is `2 *
// distance from the previous range + isLong`, followed by its length if it has more than one id.
import { MqError } from '../../../base/errors.ts'
import { type IdRanges, pushRange } from './id-ranges.ts'

export const RANGE_BYTES_MAX = 16

const EMPTY_BUFFER: Buffer = Buffer.alloc(0)

/** A larger encoding buffer is held only weakly, so it is reused only until the garbage collector frees it. */
const KEPT_BYTES_MAX = 256 * 1024

/** Writes a varint. @returns the position after it */
function putNumber(target: Uint8Array, at: number, value: number): number {
  let to = at
  let rest = value
  for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) target[to++] = (rest & 0x7f) | 0x80
  target[to] = rest
  return to + 1
}

export function numberBytes(value: number): number {
  let bytes = 1
  for (let limit = 0x80; value >= limit; limit *= 0x80) bytes++
  return bytes
}

/** Writes one id range. @returns the position after it */
export function putRange(target: Uint8Array, at: number, distance: number, count: number): number {
  if (count === 1) return putNumber(target, at, 2 * distance)
  return putNumber(target, putNumber(target, at, 2 * distance + 1), count)
}

/** Writes values into a buffer that grows. */
export class Packer {
  buffer = EMPTY_BUFFER
  end = 0
  #largeBuffer: WeakRef<Buffer> | undefined

  clear(): this {
    if (this.buffer.length > KEPT_BYTES_MAX) {
      this.#largeBuffer = new WeakRef(this.buffer)
      this.buffer = EMPTY_BUFFER
    }
    this.end = 0
    return this
  }

  /** @param value a safe integer that is not negative */
  number(value: number): this {
    this.end = putNumber(this.#ensureCapacity(8), this.end, value)
    return this
  }

  signed(value: number): this {
    return this.number(value < 0 ? -2 * value - 1 : 2 * value)
  }

  text(text: string): this {
    if (text.length < 0x80 && this.#putAscii(text)) return this
    const bytes = Buffer.byteLength(text)
    this.number(bytes)
    this.end += this.#ensureCapacity(bytes).write(text, this.end)
    return this
  }

  bytes(source: Buffer, at: number, end: number): this {
    this.end += source.copy(this.#ensureCapacity(end - at), this.end, at, end)
    return this
  }

  ranges(runs: IdRanges): this {
    this.number(runs.length / 2)
    for (let at = 0, before = 0; at < runs.length; at += 2) {
      const from = runs[at] as number
      const end = runs[at + 1] as number
      this.end = putRange(this.#ensureCapacity(RANGE_BYTES_MAX), this.end, from - before, end - from)
      before = end
    }
    return this
  }

  /** Writes an ASCII text without two calls into Node.js. @returns false if the text is not ASCII */
  #putAscii(text: string): boolean {
    const buffer = this.#ensureCapacity(1 + text.length)
    let to = this.end
    buffer[to++] = text.length
    for (let i = 0; i < text.length; i++) {
      const code = text.charCodeAt(i)
      if (code >= 0x80) return false
      buffer[to++] = code
    }
    this.end = to
    return true
  }

  #ensureCapacity(bytes: number): Buffer {
    const { buffer, end } = this
    if (end + bytes <= buffer.length) return buffer
    const large = end + bytes > KEPT_BYTES_MAX ? this.#largeBuffer?.deref() : undefined
    this.buffer =
      large && large.length >= end + bytes ? large : Buffer.allocUnsafeSlow(2 * end + bytes + 4096)
    buffer.copy(this.buffer, 0, 0, end)
    return this.buffer
  }
}

/** Reads what a `Packer` wrote. Each method throws MqError badRecord at the end of the bytes. */
export class Unpacker<Bytes extends Uint8Array = Buffer> {
  readonly bytes: Bytes
  readonly end: number
  at: number

  constructor(bytes: Bytes, at = 0, end = bytes.length) {
    this.bytes = bytes
    this.at = at
    this.end = end
  }

  get isAtEnd(): boolean {
    return this.at === this.end
  }

  number(): number {
    for (let value = 0, scale = 1; this.at < this.end && scale < 2 ** 53; scale *= 0x80) {
      const byte = this.bytes[this.at++] as number
      value += (byte & 0x7f) * scale
      if (byte < 0x80) return value
    }
    throw malformed()
  }

  signed(): number {
    const value = this.number()
    return value % 2 === 0 ? value / 2 : -(value + 1) / 2
  }

  /** Skips a length-prefixed field. @returns the position of its content */
  skipField(): number {
    const length = this.number()
    if (length > this.end - this.at) throw malformed()
    this.at += length
    return this.at - length
  }

  text(this: Unpacker): string {
    return this.bytes.toString('utf8', this.skipField(), this.at)
  }

  /** Reads one id range into `runs`. @param before the end of the previous range @returns this range's end */
  readRange(runs: IdRanges, before: number): number {
    const token = this.number()
    const from = before + Math.floor(token / 2)
    const end = from + ((token & 1) === 0 ? 1 : this.number())
    pushRange(runs, from, end)
    return end
  }

  ranges(): IdRanges {
    const runs: IdRanges = []
    for (let left = this.number(), end = 0; left > 0; left--) end = this.readRange(runs, end)
    return runs
  }
}

export function malformed(): MqError {
  return new MqError('badRecord', 'a record of the queues is malformed')
}
