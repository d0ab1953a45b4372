// Signed varints, as in Kafka's records: zigzag, then seven bits per byte, the least significant first.

const EMPTY_BUFFER: Buffer = Buffer.alloc(0)

/** Size of the varint of a 32-bit integer. */
export function varintBytes(value: number): number {
  return ((38 - Math.clz32(((value << 1) ^ (value >> 31)) | 1)) / 7) | 0
}

/** Writes a 32-bit integer. @returns the end of the varint */
export function putVarint(target: Buffer, at: number, value: number): number {
  let to = at
  let rest = ((value << 1) ^ (value >> 31)) >>> 0
  for (; rest >= 0x80; rest >>>= 7) target[to++] = (rest & 0x7f) | 0x80
  target[to] = rest
  return to + 1
}

/** Reads varints, and fields that begin with their length. After invalid data it is at the end, and returns 0. */
export class VarintReader {
  buffer = EMPTY_BUFFER
  at = 0
  end = 0
  isDamaged = false
  /** Set by a varint with more bits than its type, which Java ignores and Go rejects. `begin` does not reset it. */
  hasOverflow = false

  begin(buffer: Buffer, at: number, end: number): this {
    this.buffer = buffer
    this.at = at
    this.end = end
    this.isDamaged = false
    return this
  }

  /** Reads a 32-bit integer. */
  varint(): number {
    const { at, buffer } = this
    let value = at < this.end ? (buffer[at] as number) : 0x80
    if (value < 0x80) this.at = at + 1
    else {
      const second = at + 1 < this.end ? (buffer[at + 1] as number) : 0x80
      if (second >= 0x80) return this.#longVarint()
      value = (value & 0x7f) | (second << 7)
      this.at = at + 2
    }
    return (value >> 1) ^ -(value & 1)
  }

  #longVarint(): number {
    const { buffer, end } = this
    let value = 0
    for (let shift = 0; shift < 28 && this.at < end; shift += 7) {
      const byte = buffer[this.at++] as number
      value |= (byte & 0x7f) << shift
      if (byte < 0x80) return (value >>> 1) ^ -(value & 1)
    }
    const last = this.#lastByte(0x0f)
    return last < 0 ? this.#fail() : ((value | (last << 28)) >>> 1) ^ -(value & 1)
  }

  /** Reads a 64-bit integer. Values beyond 52 bits are rounded. */
  varlong(): number {
    const { buffer, end } = this
    if (this.at < end && (buffer[this.at] as number) < 0x80) return this.varint()
    let value = 0
    for (let scale = 1; scale < 2 ** 63 && this.at < end; scale *= 128) {
      const byte = buffer[this.at++] as number
      value += (byte & 0x7f) * scale
      if (byte < 0x80) return signedOf(value)
    }
    const last = this.#lastByte(0x01)
    return last < 0 ? this.#fail() : signedOf(value + last * 2 ** 63)
  }

  /** Reads the last byte that a varint may have. @returns -1 if the varint does not end there */
  #lastByte(byteMax: number): number {
    const byte = this.at < this.end ? (this.buffer[this.at++] as number) : 0x80
    if (byte > byteMax) this.hasOverflow = true
    return byte < 0x80 ? byte : -1
  }

  /**
   * Moves to the end of a field.
   * @param lengthMin -1 if the field may be null
   * @returns its length; -1 for null
   */
  field(lengthMin: number): number {
    const length = this.varint()
    if (length < lengthMin || length > this.end - this.at) return this.#fail()
    if (length > 0) this.at += length
    return length
  }

  #fail(): number {
    this.isDamaged = true
    this.at = this.end
    return 0
  }
}

function signedOf(zigzag: number): number {
  return zigzag % 2 === 0 ? zigzag / 2 : -(zigzag + 1) / 2
}
