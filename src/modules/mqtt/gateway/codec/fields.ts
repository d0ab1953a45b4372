// The data types of MQTT 5.0 §1.5. Integers are big-endian.
//
//     varint         seven bits per byte, the least significant first; at most four bytes
//     binary, text   length:uint16  bytes
import { isUtf8 } from 'node:buffer'
import { byteAt, int32At } from '../../../../protocol/bytes/big-endian.ts'
import { ByteReader } from '../../../../protocol/bytes/byte-reader.ts'
import { malformedPacketError } from './mqtt-error.ts'

export const UINT16_MAX = 0xffff

/** Characters refused in strings: a publisher could use them to disconnect subscribers (MQTT 5.0 §5.4.9). */
const DISALLOWED = /[\p{Cc}\p{Noncharacter_Code_Point}]/u

/** Reads MQTT fields from a buffer range. Each method throws MqttError if the range is too short. */
export class FieldReader extends ByteReader {
  get hasMore(): boolean {
    return this.at < this.end
  }

  protected truncated(): Error {
    return malformedPacketError('a field is longer than its packet')
  }

  byte(): number {
    return byteAt(this.buffer, this.skip(1))
  }

  uint32(): number {
    return int32At(this.buffer, this.skip(4)) >>> 0
  }

  varint(): number {
    for (let shift = 0, value = 0; shift < 28; shift += 7) {
      const byte = this.byte()
      value |= (byte & 0x7f) << shift
      if (byte < 0x80) return value
    }
    throw malformedPacketError('a variable byte integer has more than four bytes')
  }

  /** Reads length-prefixed binary data, as a view of the buffer. */
  binary(): Buffer {
    return this.slice(this.uint16())
  }

  text(): string {
    return this.buffer.toString('utf8', this.skipText(), this.at)
  }

  /** Validates and skips a string without decoding it. @returns where its characters begin */
  skipText(): number {
    const from = this.skip(this.uint16())
    if (isPrintableAscii(this.buffer, from, this.at)) return from
    const bytes = this.buffer.subarray(from, this.at)
    if (isUtf8(bytes) && !DISALLOWED.test(bytes.toString())) return from
    throw malformedPacketError('a string is not UTF-8, or has a control character')
  }

  expectEnd(): void {
    if (this.hasMore) throw malformedPacketError(`${this.end - this.at} bytes follow the last field`)
  }
}

function isPrintableAscii(buffer: Buffer, from: number, end: number): boolean {
  for (let at = from; at < end; at++) if (byteAt(buffer, at) < 0x20 || byteAt(buffer, at) > 0x7e) return false
  return true
}

/** Whether MQTT can carry a string that comes from another protocol. */
export function isAllowedText(text: string): boolean {
  return !DISALLOWED.test(text) && Buffer.byteLength(text) <= UINT16_MAX
}

export function varintBytes(value: number): number {
  return ((38 - Math.clz32(value | 1)) / 7) | 0
}

/** Writes a variable byte integer. @returns the position after it */
export function putVarint(target: Buffer, at: number, value: number): number {
  let to = at
  let rest = value
  for (; rest >= 0x80; rest >>>= 7) target[to++] = rest | 0x80
  target[to] = rest
  return to + 1
}

export function varint(value: number): Buffer {
  const bytes = Buffer.alloc(varintBytes(value))
  putVarint(bytes, 0, value)
  return bytes
}

export function uint16(value: number): Buffer {
  return Buffer.of(value >> 8, value)
}

/** Encodes a string or binary data with its two-byte length prefix. */
export function lengthPrefixed(value: string | Buffer): Buffer {
  const bytes = Buffer.from(value)
  return Buffer.concat([uint16(bytes.length), bytes])
}
