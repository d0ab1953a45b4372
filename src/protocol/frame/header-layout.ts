import { MqError } from '../../base/errors.ts'
import { byteAt, int32At } from '../bytes/big-endian.ts'
import { DecodedTextCache } from '../bytes/repeated-text.ts'
import { Language } from './language.ts'

/** Maximum number of entries in extFields. A request with more is rejected. */
export const HEADER_FIELDS_MAX = 256

const LETTERS = 128

/** Number of hash chains for field lookup. A field's chain is the length of its name modulo this number. */
const HASH_CHAIN_COUNT = 32

/** Values of a header outside extFields. */
export interface HeaderValues {
  code: number
  language: number
  version: number
  opaque: number
  flag: number
  remark: string | undefined
}

/** Positions of the fields of a header, relative to its beginning. */
export class HeaderLayout {
  fieldCount = 0
  readonly keyAt = new Int32Array(HEADER_FIELDS_MAX)
  readonly keyEnd = new Int32Array(HEADER_FIELDS_MAX)
  readonly valueAt = new Int32Array(HEADER_FIELDS_MAX)
  readonly valueEnd = new Int32Array(HEADER_FIELDS_MAX)
  /** 1 if the value contains JSON escapes. */
  readonly escaped = new Uint8Array(HEADER_FIELDS_MAX)
  /** For each one-letter field name, the field's index + 1, so that the V2 send header is read without a search. */
  readonly #oneLetterFields = new Uint16Array(LETTERS)
  /** Hash chain heads: index + 1 of the last field for each name length. `#previousInChain` has the links. */
  readonly #lastOfLength = new Uint16Array(HASH_CHAIN_COUNT)
  readonly #previousInChain = new Uint16Array(HEADER_FIELDS_MAX)
  /** A cache of the field values that were last decoded as text, by field index. */
  readonly texts = new DecodedTextCache()

  clear(): void {
    this.fieldCount = 0
    this.#lastOfLength.fill(0)
    this.#oneLetterFields.fill(0)
  }

  /** Adds the next field. */
  add(keyAt: number, keyEnd: number, valueAt: number, valueEnd: number, escaped: boolean): void {
    const index = this.fieldCount
    if (index === HEADER_FIELDS_MAX)
      throw new MqError('badHeader', `the header has more than ${HEADER_FIELDS_MAX} fields`)
    this.keyAt[index] = keyAt
    this.keyEnd[index] = keyEnd
    this.valueAt[index] = valueAt
    this.valueEnd[index] = valueEnd
    this.escaped[index] = escaped ? 1 : 0
    this.fieldCount = index + 1
    const slot = (keyEnd - keyAt) % HASH_CHAIN_COUNT
    this.#previousInChain[index] = this.#lastOfLength[slot] as number
    this.#lastOfLength[slot] = index + 1
  }

  /** Returns the index of the last field whose name may have this length; -1 if there is none. */
  lastOfLength(length: number): number {
    return (this.#lastOfLength[length % HASH_CHAIN_COUNT] as number) - 1
  }

  /** Returns the previous field in the same name-length chain as `index`; -1 if there is none. */
  before(index: number): number {
    return (this.#previousInChain[index] as number) - 1
  }

  /** Registers the one-letter name of the field that was added last. */
  addLetter(byte: number): void {
    if (byte < LETTERS) this.#oneLetterFields[byte] = this.fieldCount
  }

  /** Returns the index of the field with this one-letter ASCII name; -1 if there is none. */
  letter(charCode: number): number {
    return (this.#oneLetterFields[charCode & (LETTERS - 1)] as number) - 1
  }
}

/** The longest header that is cached. Longer ones are rare. */
const CACHED_BYTES_MAX = 1024

/** The value of the cached length while no header is cached. */
const NOT_CACHED = -1

/** How a header byte may differ from the cached header's: not at all, as any text in a string, or as another digit. */
const [SAME, TEXT, DIGIT] = [0, 1, 2]
const [QUOTE, BACKSLASH, DIGIT_0, DIGIT_9, MINUS] = [34, 92, 48, 57, 45]

/**
 * Cached layout of a JSON header. Clients send many headers that differ only in a few digits. Such
 * a header is recognised by comparing four bytes at a time, which takes a tenth of the time of
 * parsing it.
 *
 * Two headers have the same layout if they have the same length, quotes and backslashes at the same
 * positions, and differ only in the strings of extFields and in the digits of the opaque number.
 */
export class CachedHeader extends HeaderLayout implements HeaderValues {
  code = 0
  language: number = Language.JAVA
  version = 0
  opaque = 0
  flag = 0
  remark: string | undefined
  readonly #bytes = Buffer.alloc(CACHED_BYTES_MAX)
  readonly #byteKinds = new Uint8Array(CACHED_BYTES_MAX)
  /** The bytes of the header, four per word, and the bits of each word that may differ as text. */
  readonly #words = new Int32Array(CACHED_BYTES_MAX / 4)
  readonly #textBits = new Int32Array(CACHED_BYTES_MAX / 4)
  #length = NOT_CACHED
  #opaqueAt = 0
  #opaqueEnd = 0

  /** Clears the cached header before another one is read. */
  override clear(): void {
    super.clear()
    this.#length = NOT_CACHED
  }

  /**
   * Caches the header in `[at, end)`, whose fields have been added.
   * @param values values of the header
   * @param opaque range of its opaque number in `buffer`
   */
  remember(
    buffer: Buffer,
    range: { readonly at: number; readonly end: number },
    values: HeaderValues,
    opaque: { readonly at: number; readonly end: number },
  ): void {
    const { at, end } = range
    if (end - at > CACHED_BYTES_MAX) return
    this.#length = end - at
    this.code = values.code
    this.language = values.language
    this.version = values.version
    this.flag = values.flag
    this.remark = values.remark
    buffer.copy(this.#bytes, 0, at, end)
    this.#byteKinds.fill(SAME, 0, this.#length)
    for (let index = 0; index < this.fieldCount; index++) this.#allowValueToDiffer(index)
    this.#opaqueAt = opaque.at - at
    this.#opaqueEnd = opaque.end - at
    for (let i = this.#opaqueAt; i < this.#opaqueEnd; i++)
      if (isDigit(byteAt(this.#bytes, i))) this.#byteKinds[i] = DIGIT
    this.#cacheWords()
  }

  /** Whether the header in `[at, end)` has the cached header's layout. If so, sets `opaque` to its request id. */
  fits(view: DataView, at: number, end: number): boolean {
    const bytes = end - at
    if (bytes !== this.#length) return false
    const wordCount = bytes >>> 2
    for (let i = 0; i < wordCount; i++) {
      const word = view.getInt32(at + 4 * i)
      const known = this.#words[i] as number
      if (word === known) continue
      const differs = (word ^ known) & ~(this.#textBits[i] as number)
      const isAlike = differs === 0 && quoteMarksIn(word) === quoteMarksIn(known)
      if (!isAlike && !this.#mayDiffer(view, at, 4 * i, 4 * i + 4)) return false
    }
    if (!this.#mayDiffer(view, at, 4 * wordCount, bytes)) return false
    this.opaque = this.#opaqueIn(view, at)
    return true
  }

  #cacheWords(): void {
    const wordCount = this.#length >>> 2
    for (let i = 0; i < wordCount; i++) {
      let textBits = 0
      for (let at = 4 * i; at < 4 * i + 4; at++)
        textBits =
          (textBits << 8) |
          (this.#byteKinds[at] === TEXT && !resemblesQuote(byteAt(this.#bytes, at)) ? 0xff : 0)
      this.#textBits[i] = textBits
      this.#words[i] = int32At(this.#bytes, 4 * i)
    }
  }

  #mayDiffer(view: DataView, at: number, from: number, end: number): boolean {
    for (let i = from; i < end; i++) {
      const byte = view.getUint8(at + i)
      if (byte === this.#bytes[i]) continue
      const kind = this.#byteKinds[i]
      if (kind === SAME || byte === QUOTE || byte === BACKSLASH || (kind === DIGIT && !isDigit(byte)))
        return false
    }
    return true
  }

  /** Lets a field's value differ from the cached header's, except for its backslashes. */
  #allowValueToDiffer(index: number): void {
    const [at, end] = [this.valueAt[index] as number, this.valueEnd[index] as number]
    if (this.#bytes[at - 1] !== QUOTE) return
    for (let i = at; i < end; i++)
      if (this.#bytes[i] !== BACKSLASH && this.#bytes[i] !== QUOTE) this.#byteKinds[i] = TEXT
  }

  /** Parses the opaque number at its cached position, like `JsonScan.integerValue`. */
  #opaqueIn(view: DataView, at: number): number {
    let value = 0
    for (let i = this.#opaqueAt; i < this.#opaqueEnd; i++) {
      const byte = view.getUint8(at + i)
      if (isDigit(byte)) value = value * 10 + byte - DIGIT_0
    }
    return (this.#bytes[this.#opaqueAt] === MINUS ? -value : value) | 0
  }
}

/**
 * Returns a mask of the quotes and backslashes in a 4-byte word. It misses none, but can include a byte that differs
 * from them only in the lowest bit, if a real one follows.
 */
function quoteMarksIn(word: number): number {
  return zeroBytesIn(word ^ 0x22222222) | zeroBytesIn(word ^ 0x5c5c5c5c)
}

function zeroBytesIn(word: number): number {
  return (word - 0x01010101) & ~word & 0x80808080
}

/** Whether `quoteMarksIn` may mistake this byte for a quote or backslash. */
function resemblesQuote(byte: number): boolean {
  return (byte ^ 1) === QUOTE || (byte ^ 1) === BACKSLASH
}

function isDigit(byte: number): boolean {
  return byte >= DIGIT_0 && byte <= DIGIT_9
}
