import { uint16At } from './big-endian.ts'

export const NO_BYTES: Buffer = Buffer.alloc(0)

/** Reads a range of a buffer, and checks its end. Each wire format adds its types, with the names of its specification. */
export abstract class ByteReader {
  buffer: Buffer
  at: number
  end: number

  constructor(buffer = NO_BYTES, at = 0, end = buffer.length) {
    this.buffer = buffer
    this.at = at
    this.end = end
  }

  /** Returns the error that all methods throw for a field that exceeds the range. */
  protected abstract truncated(): Error

  set(buffer = NO_BYTES, at = 0, end = buffer.length): this {
    this.buffer = buffer
    this.at = at
    this.end = end
    return this
  }

  /** @returns where the skipped bytes begin */
  skip(bytes: number): number {
    const { at } = this
    if (bytes < 0 || bytes > this.end - at) throw this.truncated()
    this.at = at + bytes
    return at
  }

  /** Returns a view of the next bytes, not a copy. */
  slice(bytes: number): Buffer {
    return this.buffer.subarray(this.skip(bytes), this.at)
  }

  uint16(): number {
    return uint16At(this.buffer, this.skip(2))
  }
}
