import { MqError } from '../../base/errors.ts'
import { byteAt } from '../bytes/big-endian.ts'
import { ByteView } from '../bytes/byte-view.ts'

const BACKSLASH = 92
const SMALL_U = 117

/** The ASCII bytes of `u000`, with which the JSON escapes of the property separators (U+0001, U+0002) begin. */
const U_000 = 0x75303030

const sourceView = new ByteView()
const targetView = new ByteView()

const REPLACEMENT = 0xfffd

/**
 * Copies the content of a JSON string to `target` and converts its escapes to UTF-8. The result is
 * never longer than the source.
 * @returns the end of the written range
 * @throws MqError badHeader if an escape is invalid in JSON
 */
export function unescapeJson(
  source: Buffer,
  from: number,
  end: number,
  target: Buffer,
  targetAt: number,
): number {
  sourceView.of(source)
  targetView.of(target)
  return unescapeBetween(sourceView, from, end, targetView, targetAt)
}

/** Copies a JSON string's content and resolves its escapes, using `ByteView`s that the caller reuses. */
export function unescapeBetween(
  { buffer: source, view }: ByteView,
  from: number,
  end: number,
  { buffer: target, view: into }: ByteView,
  targetAt: number,
): number {
  let at = from
  let to = targetAt
  while (at < end) {
    // Copy four bytes at a time. Four bytes that include a backslash are handled byte by byte.
    const word = at + 4 <= end ? view.getInt32(at) : BACKSLASH
    if (!hasBackslash(word)) {
      into.setInt32(to, word)
      at += 4
      to += 4
      continue
    }
    const byte = byteAt(source, at++)
    if (byte !== BACKSLASH) {
      target[to++] = byte
      continue
    }
    const separator = at + 5 <= end ? separatorAt(view, source, at) : -1
    if (separator >= 0) {
      target[to++] = separator
      at += 5
      continue
    }
    const escaped = byteAt(source, at++)
    if (escaped !== SMALL_U) {
      target[to++] = simpleEscape(escaped)
      continue
    }
    const codePoint = unicodeEscape(source, at, end)
    at += codePoint > 0xffff ? 10 : 4
    to = putUtf8(target, to, codePoint)
  }
  return to
}

/** Returns the character of the escape `u000X` at `at`; negative if there is none. */
function separatorAt(view: DataView, source: Buffer, at: number): number {
  return view.getInt32(at) === U_000 ? hexDigit(byteAt(source, at + 4)) : -1
}

/**
 * Returns the code point whose hex digits begin at `at`, after `\u`. Above U+FFFF it includes a
 * second escape. A single surrogate becomes U+FFFD.
 */
function unicodeEscape(source: Buffer, at: number, end: number): number {
  const unit = hex4(source, at, end)
  if (unit < 0xd800 || unit > 0xdfff) return unit
  const isFollowed = at + 10 <= end && source[at + 4] === BACKSLASH && source[at + 5] === SMALL_U
  const low = isFollowed ? hex4(source, at + 6, end) : 0
  const isPair = unit < 0xdc00 && low >= 0xdc00 && low <= 0xdfff
  return isPair ? 0x10000 + ((unit - 0xd800) << 10) + (low - 0xdc00) : REPLACEMENT
}

function simpleEscape(escaped: number): number {
  switch (escaped) {
    case 34: // "
    case 47: // /
    case BACKSLASH:
      return escaped
    case 98: // b
      return 8
    case 102: // f
      return 12
    case 110: // n
      return 10
    case 114: // r
      return 13
    case 116: // t
      return 9
    default:
      throw new MqError(
        'badHeader',
        `the header contains a string with the invalid escape \\${String.fromCharCode(escaped)}`,
      )
  }
}

function hex4(source: Buffer, at: number, end: number): number {
  if (at + 4 > end) throw new MqError('badHeader', 'the header contains a string that ends within an escape')
  let value = 0
  for (let i = 0; i < 4; i++) {
    const digit = hexDigit(byteAt(source, at + i))
    if (digit < 0) throw new MqError('badHeader', 'the header contains a string with an invalid \\u escape')
    value = (value << 4) | digit
  }
  return value
}

function hexDigit(byte: number): number {
  if (byte >= 48 && byte <= 57) return byte - 48
  const lower = byte | 32
  return lower >= 97 && lower <= 102 ? lower - 87 : -1
}

function putUtf8(target: Buffer, at: number, codePoint: number): number {
  if (codePoint < 0x80) {
    target[at] = codePoint
    return at + 1
  }
  if (codePoint < 0x800) {
    target[at] = 0xc0 | (codePoint >> 6)
    target[at + 1] = 0x80 | (codePoint & 63)
    return at + 2
  }
  if (codePoint < 0x10000) {
    target[at] = 0xe0 | (codePoint >> 12)
    target[at + 1] = 0x80 | ((codePoint >> 6) & 63)
    target[at + 2] = 0x80 | (codePoint & 63)
    return at + 3
  }
  target[at] = 0xf0 | (codePoint >> 18)
  target[at + 1] = 0x80 | ((codePoint >> 12) & 63)
  target[at + 2] = 0x80 | ((codePoint >> 6) & 63)
  target[at + 3] = 0x80 | (codePoint & 63)
  return at + 4
}

/** Whether any of the four bytes is a backslash. */
function hasBackslash(word: number): boolean {
  const difference = word ^ 0x5c5c5c5c
  return ((difference - 0x01010101) & ~difference & 0x80808080) !== 0
}
