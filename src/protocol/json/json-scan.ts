import { MqError } from '../../base/errors.ts'
import { byteAt } from '../bytes/big-endian.ts'

const [QUOTE, BACKSLASH, OPEN, CLOSE, COLON, COMMA] = [34, 92, 123, 125, 58, 44]
const [OPEN_ARRAY, CLOSE_ARRAY, MINUS, SMALL_N] = [91, 93, 45, 110]
const DEPTH_MAX = 8

/**
 * Scans JSON text in UTF-8 bytes and returns positions instead of values. Used by `HeaderScan`.
 * Escapes in strings are not resolved. All methods throw MqError badHeader if the text is not valid
 * JSON.
 */
export class JsonScan {
  keyAt = 0
  keyEnd = 0
  valueAt = 0
  valueEnd = 0
  /** Whether the last string contains a backslash. */
  valueEscaped = false
  #buffer: Buffer = Buffer.alloc(0)
  #at = 0
  #end = 0
  #isFirstKey = false

  begin(buffer: Buffer, at: number, end: number): void {
    this.#buffer = buffer
    this.#at = at
    this.#end = end
  }

  enterObject(): void {
    this.#expect(OPEN)
    this.#isFirstKey = true
  }

  /** Enters the object that begins here. Returns false if the value is `null` instead. */
  enterObjectOrNull(): boolean {
    if (this.#peek() === SMALL_N) {
      this.scalarValue()
      return false
    }
    this.enterObject()
    return true
  }

  /** Moves to the next key of the current object, and then to its value. Returns false after the closing brace. */
  nextKey(): boolean {
    let next = this.#peek()
    if (next === CLOSE) {
      this.#at++
      // The enclosing object has at least the entry that just ended, so its next key needs a comma.
      this.#isFirstKey = false
      return false
    }
    if (!this.#isFirstKey) {
      if (next !== COMMA) throw this.#syntaxError()
      this.#at++
      next = this.#peek()
    }
    this.#isFirstKey = false
    if (next !== QUOTE) throw this.#syntaxError()
    this.#string()
    this.keyAt = this.valueAt
    this.keyEnd = this.valueEnd
    this.#expect(COLON)
    return true
  }

  /**
   * Reads a string, number or literal and sets `valueAt` and `valueEnd` (without the quotes of a
   * string).
   * @returns false for null, and for an object or array, which is skipped
   */
  scalarValue(): boolean {
    const next = this.#peek()
    if (next === QUOTE) {
      this.#string()
      return true
    }
    if (next === OPEN || next === OPEN_ARRAY) {
      this.#skip(0)
      return false
    }
    this.valueAt = this.#at
    this.valueEscaped = false
    const buffer = this.#buffer
    const end = this.#end
    let at = this.#at
    while (at < end && isLiteralByte(byteAt(buffer, at))) at++
    if (at === this.#at) throw this.#syntaxError()
    this.valueEnd = this.#at = at
    return next !== SMALL_N
  }

  /**
   * Reads an int32, as a number or as digits in a string. Returns 0 for null, like fastjson, and
   * for objects and arrays; `valueEnd` then equals `valueAt`.
   */
  integerValue(): number {
    if (!this.scalarValue()) {
      this.valueEnd = this.valueAt
      return 0
    }
    const buffer = this.#buffer
    let at = this.valueAt
    const negative = buffer[at] === MINUS
    if (negative) at++
    if (at === this.valueEnd || this.valueEnd - at > 10) throw this.#syntaxError()
    let value = 0
    for (; at < this.valueEnd; at++) {
      const digit = byteAt(buffer, at) - 48
      if (digit < 0 || digit > 9) throw this.#syntaxError()
      value = value * 10 + digit
    }
    return (negative ? -value : value) | 0
  }

  /** Reads a string. Returns undefined for null and for other types. */
  textValue(): string | undefined {
    const isString = this.#peek() === QUOTE
    if (!this.scalarValue() || !isString) return undefined
    const text = this.#buffer.toString('utf8', this.valueAt, this.valueEnd)
    if (!this.valueEscaped) return text
    try {
      return JSON.parse(`"${text}"`)
    } catch (cause) {
      throw new MqError('badHeader', 'the header contains a string with an invalid escape', { cause })
    }
  }

  skipValue(): void {
    this.#skip(0)
  }

  /** Checks that only white space follows. */
  finish(): void {
    this.#skipSpace()
    if (this.#at < this.#end) throw this.#syntaxError()
  }

  #skip(depth: number): void {
    if (depth > DEPTH_MAX)
      throw new MqError('badHeader', `the header is nested deeper than ${DEPTH_MAX} levels`)
    const next = this.#peek()
    if (next !== OPEN && next !== OPEN_ARRAY) {
      this.scalarValue()
      return
    }
    const close = next === OPEN ? CLOSE : CLOSE_ARRAY
    this.#at++
    for (let first = true; this.#peek() !== close; first = false) {
      if (!first) this.#expect(COMMA)
      if (next === OPEN) {
        if (this.#peek() !== QUOTE) throw this.#syntaxError()
        this.#string()
        this.#expect(COLON)
      }
      this.#skip(depth + 1)
    }
    this.#at++
  }

  #string(): void {
    const buffer = this.#buffer
    const end = this.#end
    let at = this.#at + 1
    this.valueAt = at
    let escaped = false
    for (;;) {
      if (at >= end) throw this.#syntaxError()
      const byte = byteAt(buffer, at)
      if (byte === QUOTE) break
      if (byte === BACKSLASH) {
        escaped = true
        at++
      }
      at++
    }
    this.valueEnd = at
    this.valueEscaped = escaped
    this.#at = at + 1
  }

  #expect(byte: number): void {
    if (this.#peek() !== byte) throw this.#syntaxError()
    this.#at++
  }

  /** Returns the next byte that is not white space; 0 at the end. */
  #peek(): number {
    this.#skipSpace()
    return this.#at < this.#end ? byteAt(this.#buffer, this.#at) : 0
  }

  #skipSpace(): void {
    const buffer = this.#buffer
    const end = this.#end
    let at = this.#at
    while (at < end && isSpace(byteAt(buffer, at))) at++
    this.#at = at
  }

  #syntaxError(): MqError {
    return new MqError(
      'badHeader',
      `the header is not valid JSON: error at byte ${this.#at}, the header ends at byte ${this.#end}`,
    )
  }
}

function isSpace(byte: number): boolean {
  return byte === 32 || byte === 10 || byte === 13 || byte === 9
}

/** Whether the byte can be part of a number or of true, false, null. */
function isLiteralByte(byte: number): boolean {
  return (
    (byte >= 48 && byte <= 57) ||
    (byte >= 97 && byte <= 122) ||
    byte === 45 ||
    byte === 43 ||
    byte === 46 ||
    byte === 69
  )
}
