/**
 * Functions that write text byte by byte into a response, so that hot paths need no strings. All
 * return the end of the written bytes.
 */

import { MqError } from '../../../../base/errors.ts'

const ASCII_ZERO = 48

/** Number of decimal digits written at once, and the lowest number with more digits. */
const [PART_DIGITS, PART_END] = [9, 1_000_000_000]

/** Both hex digits of each byte, for one `setUint16`. */
const hexPairs = Uint16Array.from({ length: 256 }, (_, byte) =>
  Buffer.from(byte.toString(16).toUpperCase().padStart(2, '0')).readUInt16BE(),
)

/** A constant byte string for responses. Held as float64 words, so that eight bytes can be written at once. */
export interface ByteConstant {
  readonly length: number
  readonly words: Float64Array
}

/** Prepares ASCII text for fast writing with `putBytes`. */
export function ascii(text: string): ByteConstant {
  return constantOf(Buffer.from(text, 'latin1'))
}

/** @throws MqError internal if eight of the bytes form a NaN, whose bits V8 may change. UTF-8 text never does */
export function constantOf(bytes: Buffer): ByteConstant {
  const padded = Buffer.concat([bytes], 8 * Math.ceil(bytes.length / 8))
  const words = Float64Array.from({ length: padded.length / 8 }, (_, i) => padded.readDoubleLE(8 * i))
  if (words.some(Number.isNaN)) throw new MqError('internal', 'a constant of responses is not text')
  return { length: bytes.length, words }
}

/** Writes a constant. May overwrite up to seven bytes after it, so the target must have room for them. */
export function putBytes(target: DataView, at: number, { length, words }: ByteConstant): number {
  for (let i = 0; i < words.length; i++) target.setFloat64(at + 8 * i, words[i] as number, true)
  return at + length
}

/** Writes a safe integer in decimal. */
export function putDecimal(target: DataView, at: number, value: number): number {
  if (value < 0) {
    target.setUint8(at, 45) // -
    return putDecimal(target, at + 1, -value)
  }
  if (value < PART_END) return putDigits(target, at, value, digitCount(value))
  const high = Math.floor(value / PART_END)
  return putDigits(target, putDecimal(target, at, high), value - high * PART_END, PART_DIGITS)
}

function putDigits(target: DataView, at: number, value: number, count: number): number {
  let rest = value | 0
  for (let to = at + count - 1; to >= at; to--) {
    const tenth = (rest / 10) | 0
    target.setUint8(to, ASCII_ZERO + rest - tenth * 10)
    rest = tenth
  }
  return at + count
}

/** Returns the number of characters that `putDecimal` writes. */
export function digitCount(value: number): number {
  if (value < 0) return 1 + digitCount(-value)
  let count = 1
  for (let bound = 10; value >= bound; bound *= 10) count++
  return count
}

/** Writes a safe integer as 16 upper-case hex digits. */
export function putHex64(target: DataView, at: number, value: number): number {
  putHex32(target, at, Math.floor(value / 4_294_967_296))
  return putHex32(target, at + 8, value | 0)
}

function putHex32(target: DataView, at: number, value: number): number {
  for (let i = 0; i < 4; i++)
    target.setUint16(at + 2 * i, hexPairs[(value >>> (24 - 8 * i)) & 0xff] as number)
  return at + 8
}

/** Whether no character needs an escape in JSON. Checks four bytes at a time, and the last ones separately. */
export function needsNoJsonEscape(view: DataView, at: number, end: number): boolean {
  let i = at
  for (; i + 4 <= end; i += 4) if (!isPlainWord(view.getInt32(i))) return false
  for (; i < end; i++) {
    const byte = view.getUint8(i)
    if (!isPlainWord((byte << 24) | (byte << 16) | (byte << 8) | byte)) return false
  }
  return true
}

/** Whether none of four bytes is a control character, a quote, a backslash, or above the tilde. */
function isPlainWord(word: number): boolean {
  const below = (word - 0x20202020) & ~word
  const high = word | (word + 0x01010101)
  return (
    ((below | high | zeroByteMask(word ^ 0x22222222) | zeroByteMask(word ^ 0x5c5c5c5c)) & 0x80808080) === 0
  )
}

function zeroByteMask(word: number): number {
  return (word - 0x01010101) & ~word
}
