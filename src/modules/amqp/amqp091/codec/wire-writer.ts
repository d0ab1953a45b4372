import { byteAt, putInt16, putInt32, putInt64 } from '../../../../protocol/bytes/big-endian.ts'

export const SHORTSTR_BYTES_MAX = 255

/** Up to this size, a JavaScript loop copies bytes faster than a native call. */
const LOOPED_BYTES_MAX = 48

/** Writes the types of AMQP 0-9-1 §4.2.5 into a buffer that grows. */
export class WireWriter {
  #buffer: Buffer = Buffer.allocUnsafe(128)
  #at = 0

  get bytes(): Buffer {
    return this.#buffer.subarray(0, this.#at)
  }

  octet(value: number): this {
    this.#ensureCapacity(1)[this.#at++] = value
    return this
  }

  short(value: number): this {
    putInt16(this.#ensureCapacity(2), this.#at, value)
    return this.#advance(2)
  }

  long(value: number): this {
    putInt32(this.#ensureCapacity(4), this.#at, value)
    return this.#advance(4)
  }

  longlong(value: number): this {
    putInt64(this.#ensureCapacity(8), this.#at, value)
    return this.#advance(8)
  }

  float(value: number): this {
    this.#ensureCapacity(4).writeFloatBE(value, this.#at)
    return this.#advance(4)
  }

  double(value: number): this {
    this.#ensureCapacity(8).writeDoubleBE(value, this.#at)
    return this.#advance(8)
  }

  /** Writes a short string, truncated to 255 bytes. */
  shortstr(text: string): this {
    this.#at = putShortstr(this.#ensureCapacity(1 + 3 * text.length), this.#at, text)
    return this
  }

  longstr(value: Buffer | string): this {
    const bytes = typeof value === 'string' ? Buffer.from(value) : value
    return this.long(bytes.length).raw(bytes)
  }

  raw(source: Buffer, at = 0, end = source.length): this {
    return this.#advance(source.copy(this.#ensureCapacity(end - at), this.#at, at, end))
  }

  /** Calls `write`, and prefixes its output with the size in bytes. */
  sized(write: () => void): this {
    const at = this.long(0).#at
    write()
    putInt32(this.#buffer, at - 4, this.#at - at)
    return this
  }

  #advance(bytes: number): this {
    this.#at += bytes
    return this
  }

  #ensureCapacity(bytes: number): Buffer {
    if (this.#at + bytes > this.#buffer.length)
      this.#buffer = Buffer.concat([this.bytes], 2 * this.#at + bytes + 64)
    return this.#buffer
  }
}

/** Writes a short string, truncated to 255 bytes. The caller ensures there is room. @returns the end offset */
export function putShortstr(target: Buffer, at: number, text: string): number {
  let length = 0
  if (text.length <= LOOPED_BYTES_MAX)
    for (; length < text.length && text.charCodeAt(length) < 128; length++)
      target[at + 1 + length] = text.charCodeAt(length)
  if (length < text.length)
    length = target.write(text, at + 1, Math.min(SHORTSTR_BYTES_MAX, target.length - at - 1))
  target[at] = length
  return at + 1 + length
}

export function copyBytes(source: Buffer, from: number, end: number, target: Buffer, at: number): void {
  if (end - from > LOOPED_BYTES_MAX) source.copy(target, at, from, end)
  else for (let i = from; i < end; i++) target[at + i - from] = byteAt(source, i)
}
