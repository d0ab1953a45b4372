// Java's modified UTF-8 has two bytes for U+0000, and three bytes for each half of a surrogate pair.
import { byteAt } from '../../../../protocol/bytes/big-endian.ts'

/** Converts modified UTF-8 to UTF-8, possibly without a copy. Lone surrogates become U+FFFD; plain UTF-8 passes. */
export function fromModified(bytes: Buffer): Buffer {
  if (!bytes.includes(0xc0) && !bytes.includes(0xed)) return bytes
  const plain = Buffer.allocUnsafe(bytes.length)
  let end = 0
  for (let at = 0; at < bytes.length; ) {
    if (bytes[at] === 0xc0 && bytes[at + 1] === 0x80) {
      plain[end++] = 0
      at += 2
    } else if (isSurrogateHalf(bytes, at, 0xa0) && isSurrogateHalf(bytes, at + 3, 0xb0)) {
      const code = 0x10000 + ((bitsOfHalf(bytes, at) << 10) | bitsOfHalf(bytes, at + 3))
      plain[end++] = 0xf0 | (code >> 18)
      for (let shift = 12; shift >= 0; shift -= 6) plain[end++] = 0x80 | ((code >> shift) & 0x3f)
      at += 6
    } else if (isSurrogate(bytes, at)) {
      end += plain.write('\ufffd', end)
      at += 3
    } else plain[end++] = byteAt(bytes, at++)
  }
  return plain.subarray(0, end)
}

export function toModified(text: string): Buffer {
  if (!text.includes('\0') && !/[\ud800-\udfff]/.test(text)) return Buffer.from(text)
  const bytes = Buffer.allocUnsafe(3 * text.length)
  let end = 0
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at)
    if (code > 0 && code < 0x80) {
      bytes[end++] = code
      continue
    }
    if (code >= 0x800) bytes[end++] = 0xe0 | (code >> 12)
    bytes[end++] = (code < 0x800 ? 0xc0 : 0x80) | ((code >> 6) & 0x3f)
    bytes[end++] = 0x80 | (code & 0x3f)
  }
  return bytes.subarray(0, end)
}

/** Whether Java's `readUTF` accepts the range. */
export function isModified(bytes: Buffer, from: number, end: number): boolean {
  for (let at = from; at < end; ) {
    const first = byteAt(bytes, at++)
    if (first < 0x80) continue
    if (first < 0xc0 || first >= 0xf0) return false
    const next = at + (first < 0xe0 ? 1 : 2)
    while (at < end && byteAt(bytes, at) >> 6 === 2) at++
    if (at !== next) return false
  }
  return true
}

function isSurrogate(bytes: Buffer, at: number): boolean {
  return isSurrogateHalf(bytes, at, 0xa0) || isSurrogateHalf(bytes, at, 0xb0)
}

function isSurrogateHalf(bytes: Buffer, at: number, mark: number): boolean {
  return bytes[at] === 0xed && at + 2 < bytes.length && (byteAt(bytes, at + 1) & 0xf0) === mark
}

function bitsOfHalf(bytes: Buffer, at: number): number {
  return ((byteAt(bytes, at + 1) & 0xf) << 6) | (byteAt(bytes, at + 2) & 0x3f)
}
