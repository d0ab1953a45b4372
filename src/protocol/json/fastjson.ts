import { MqError } from '../../base/errors.ts'
import { copiedString } from '../../base/own-memory.ts'

/**
 * A JSON value, extended by the features of fastjson. Objects that were read have no prototype;
 * objects whose keys are objects are returned as maps. Integers above 2^53 are bigints. When
 * writing, these are allowed too: maps with string keys (written as objects) or number keys
 * (written without quotes), sets (written as arrays), `LazyTable` and `LazyList`, and undefined fields
 * (omitted, like null).
 */
export type FastJson =
  | null
  | undefined
  | boolean
  | number
  | bigint
  | string
  | readonly FastJson[]
  | ReadonlySet<FastJson>
  | ReadonlyMap<FastJson, FastJson>
  | { readonly entries: Iterable<readonly [FastJson, FastJson] | undefined>; readonly lazy: 'table' }
  | { readonly items: Iterable<FastJson>; readonly lazy: 'list' }
  | { readonly [name: string]: FastJson }

/** An object that was read. It has no prototype, so no field name has a special meaning. */
export type FastJsonObject = { readonly [name: string]: FastJson }

/** Limits on the nesting depth and value count of a JSON text. */
export interface FastJsonLimits {
  /** Maximum nesting of objects and arrays. */
  readonly depthMax: number
  /** Maximum total number of values, so that a small text cannot fill the heap. */
  readonly valuesMax: number
}

/** Counter of parsed values. Texts that are parsed with the same counter share `valuesMax`. */
interface ValueCount {
  values: number
}

/** Limits for data from connections. The largest real body is a table of about 10,000 topics. */
export const FAST_JSON_LIMITS: FastJsonLimits = { depthMax: 16, valuesMax: 2_000_000 }

/**
 * Parses the output of RocketMQ's fastjson. In addition to JSON it allows unquoted numbers and
 * identifiers as keys, objects as keys (`{{"queueId":0}:1}`), and strings in single quotes. If a
 * field occurs twice, the last value is used.
 * @param firstLine returns the line at which the text begins in its file
 * @throws MqError badBody with the position, if the text is invalid or exceeds a limit
 */
export function readFastJson(
  text: string,
  limits: FastJsonLimits = FAST_JSON_LIMITS,
  count: ValueCount = { values: 0 },
  firstLine?: () => number,
): FastJson {
  return new FastJsonParser(text, limits, count, firstLine).parse()
}

/** Returns the line number, from 1, of an offset in a text. */
export function lineAt(text: string | Buffer, offset: number): number {
  let line = 1
  for (let at = text.indexOf('\n'); at >= 0 && at < offset; at = text.indexOf('\n', at + 1)) line++
  return line
}

const TAB = 9
const LINE_FEED = 10
const CARRIAGE_RETURN = 13
const SPACE = 32
const DOUBLE_QUOTE = 34
const SINGLE_QUOTE = 39
const COMMA = 44
const ZERO = 48
const NINE = 57
const COLON = 58
const OPEN_BRACKET = 91
const BACKSLASH = 92
const CLOSE_BRACKET = 93
const OPEN_BRACE = 123
const CLOSE_BRACE = 125

/** Longest accepted number. RocketMQ writes none longer, and a bigint of a million digits takes minutes to create. */
const NUMBER_LENGTH_MAX = 64

/** An integer with at most this many digits is exact as a double. */
const SAFE_DIGITS = 15

/** The pieces of a string with escapes are joined in groups of this size, because each `+=` retains 32 bytes. */
const PIECES_MAX = 1024

/** A numeric key makes its object sparse if it exceeds the number of earlier keys by more than this. */
const DENSE_KEY_MAX = 4
const SPARSE_KEY = 2 ** 30 - 1

const numberPattern = /-?(?:0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?/y
const bareKeyPattern = /-?\d+|[A-Za-z_$][\w$]*/y
const escapes: Readonly<Record<string, string>> = {
  '"': '"',
  "'": "'",
  '\\': '\\',
  '/': '/',
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
}

/** Parses one text in fastjson's JSON dialect. */
class FastJsonParser {
  readonly #text: string
  readonly #limits: FastJsonLimits
  #at = 0
  #depth = 0
  readonly #count: ValueCount
  readonly #firstLine: (() => number) | undefined

  constructor(text: string, limits: FastJsonLimits, count: ValueCount, firstLine?: () => number) {
    this.#firstLine = firstLine
    this.#count = count
    this.#text = text
    this.#limits = limits
  }

  /** @throws MqError badBody if the text is not a single value or exceeds a limit */
  parse(): FastJson {
    const value = this.#value()
    this.#skipSpace()
    if (this.#at < this.#text.length) throw this.#syntaxError('unexpected text after the value')
    return value
  }

  #value(): FastJson {
    if (++this.#count.values > this.#limits.valuesMax)
      throw this.#syntaxError(`more than ${this.#limits.valuesMax} values`)
    switch (this.#skipSpace()) {
      case OPEN_BRACE:
        return this.#object()
      case OPEN_BRACKET:
        return this.#array()
      case DOUBLE_QUOTE:
      case SINGLE_QUOTE:
        // Copy the string, as it can outlive the whole text and would retain it. V8 copies object keys itself.
        return copiedString(this.#string())
      case 0x74: // t
        return this.#word('true', true)
      case 0x66: // f
        return this.#word('false', false)
      case 0x6e: // n
        return this.#word('null', null)
      default:
        return this.#number()
    }
  }

  #array(): FastJson[] {
    this.#enterNested()
    // Start with a literal, because the first `push` would allocate room for 17 items.
    const items: FastJson[] = this.#skipIfNext(CLOSE_BRACKET) ? [] : [this.#value()]
    if (items.length > 0) {
      while (this.#skipIfNext(COMMA)) items.push(this.#value())
      if (!this.#skipIfNext(CLOSE_BRACKET)) throw this.#syntaxError('expected "," or "]"')
    }
    this.#depth--
    return items
  }

  #object(): FastJson {
    this.#enterNested()
    const object = this.#skipSpace() === OPEN_BRACE ? this.#objectWithObjectKeys() : this.#plainObject()
    this.#depth--
    return object
  }

  #plainObject(): FastJson {
    const object: Record<string, FastJson> = Object.create(null)
    if (this.#skipIfNext(CLOSE_BRACE)) return object
    let denseMax = DENSE_KEY_MAX
    do {
      const key = this.#key()
      if (key.charCodeAt(0) <= NINE && Number(key) > denseMax++) {
        makeSparse(object)
        denseMax = Number.POSITIVE_INFINITY
      }
      if (!this.#skipIfNext(COLON)) throw this.#syntaxError('":" expected')
      object[key] = this.#value()
    } while (this.#skipIfNext(COMMA))
    if (!this.#skipIfNext(CLOSE_BRACE)) throw this.#syntaxError('expected "," or "}"')
    return object
  }

  #objectWithObjectKeys(): FastJson {
    const map = new Map<FastJson, FastJson>()
    do {
      if (this.#skipSpace() !== OPEN_BRACE)
        throw this.#syntaxError('expected an object as key, like the previous keys')
      const key = this.#value()
      if (!this.#skipIfNext(COLON)) throw this.#syntaxError('":" expected')
      map.set(key, this.#value())
    } while (this.#skipIfNext(COMMA))
    if (!this.#skipIfNext(CLOSE_BRACE)) throw this.#syntaxError('expected "," or "}"')
    return map
  }

  #key(): string {
    const first = this.#skipSpace()
    if (first === DOUBLE_QUOTE || first === SINGLE_QUOTE) return this.#string()
    const end = this.#digitsEnd()
    if (end > this.#at) return this.#text.slice(this.#moveTo(end), end)
    const key = this.#match(bareKeyPattern)
    if (key === undefined) throw this.#syntaxError('expected a key')
    return key[0]
  }

  #string(): string {
    const quote = this.#text.charCodeAt(this.#at)
    let from = ++this.#at
    let text = ''
    let pieces: string[] | undefined
    for (;;) {
      const code = this.#text.charCodeAt(this.#at)
      if (code === quote) {
        if (pieces) text += pieces.join('')
        return text + this.#text.slice(from, this.#at++)
      }
      if (Number.isNaN(code)) throw this.#syntaxError('the text ends within a string')
      if (code === BACKSLASH) {
        pieces ??= []
        if (pieces.push(this.#text.slice(from, this.#at), this.#escape()) >= PIECES_MAX)
          text += pieces.splice(0).join('')
        from = this.#at
      } else this.#at++
    }
  }

  #escape(): string {
    const letter = this.#text.charAt(this.#at + 1)
    if (letter === 'u') {
      const digits = this.#text.slice(this.#at + 2, this.#at + 6)
      if (!/^[0-9a-fA-F]{4}$/.test(digits)) throw this.#syntaxError('expected four hex digits')
      this.#at += 6
      return String.fromCharCode(Number.parseInt(digits, 16))
    }
    const escaped = Object.hasOwn(escapes, letter) ? escapes[letter] : undefined
    if (escaped === undefined) throw this.#syntaxError('unknown escape')
    this.#at += 2
    return escaped
  }

  #number(): FastJson {
    const end = this.#digitsEnd()
    const digits = end - this.#at
    const next = this.#text.charCodeAt(end)
    const isPlain =
      digits === 1 || (digits > 1 && digits <= SAFE_DIGITS && this.#text.charCodeAt(this.#at) !== ZERO)
    // Fast path for plain integers, which are nearly all numbers of a table. It avoids the regular expression.
    if (isPlain && (next === COMMA || next === CLOSE_BRACE || next <= SPACE))
      return Number(this.#text.slice(this.#moveTo(end), end))
    const match = this.#match(numberPattern)
    if (match === undefined) throw this.#syntaxError('expected a value')
    const [text, fraction, exponent] = match
    if (text.length > NUMBER_LENGTH_MAX)
      throw this.#syntaxError(`the number has ${text.length} characters, the maximum is ${NUMBER_LENGTH_MAX}`)
    const number = Number(text)
    if (!Number.isFinite(number)) throw this.#syntaxError('the number is too large')
    const isInteger = fraction === undefined && exponent === undefined
    // adding 0 turns -0 into 0, because Java's integers have no -0
    return isInteger && !Number.isSafeInteger(number) ? BigInt(text) : number + 0
  }

  #digitsEnd(): number {
    for (let at = this.#at; ; at++) {
      const code = this.#text.charCodeAt(at)
      if (!(code >= ZERO && code <= NINE)) return at
    }
  }

  /** Sets the read position, and returns the previous one. */
  #moveTo(at: number): number {
    const before = this.#at
    this.#at = at
    return before
  }

  #word<T>(word: string, value: T): T {
    if (!this.#text.startsWith(word, this.#at)) throw this.#syntaxError('expected a value')
    this.#at += word.length
    return value
  }

  #match(pattern: RegExp): RegExpExecArray | undefined {
    pattern.lastIndex = this.#at
    const match = pattern.exec(this.#text)
    if (match === null) return undefined
    this.#at += match[0].length
    return match
  }

  /**
   * Skips white space and the given character. Returns false, and skips only the white space, if
   * another character follows.
   */
  #skipIfNext(code: number): boolean {
    if (this.#skipSpace() !== code) return false
    this.#at++
    return true
  }

  #skipSpace(): number {
    for (;;) {
      const code = this.#text.charCodeAt(this.#at)
      if (code !== SPACE && code !== TAB && code !== LINE_FEED && code !== CARRIAGE_RETURN) return code
      this.#at++
    }
  }

  #enterNested(): void {
    this.#at++
    if (++this.#depth > this.#limits.depthMax)
      throw this.#syntaxError(`nested deeper than ${this.#limits.depthMax} levels`)
  }

  #syntaxError(what: string): MqError {
    const line = (this.#firstLine?.() ?? 1) + lineAt(this.#text, this.#at) - 1
    const place = line > 1 ? `in line ${line}` : `at character ${this.#at}`
    return new MqError('badBody', `invalid JSON ${place}: ${what}`)
  }
}

/**
 * Makes V8 store an object's numeric keys in a hash table, by setting and deleting a huge key. With V8's default array
 * storage, `{1000:0}` would take 12 KB.
 */
function makeSparse(object: Record<string, FastJson>): void {
  object[SPARSE_KEY] = null
  delete object[SPARSE_KEY]
}
