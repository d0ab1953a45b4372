import { clearList } from '../../base/clear-list.ts'
import { MqError } from '../../base/errors.ts'
import { byteAt } from '../bytes/big-endian.ts'
import { ByteView } from '../bytes/byte-view.ts'
import { DecodedTextCache } from '../bytes/repeated-text.ts'

/** Maximum number of properties per message. */
export const PROPERTIES_MAX = 512

const NAME_END = 1
const VALUE_END = 2

/** The longest property string whose layout is cached. Longer ones are rare. */
const CACHED_BYTES_MAX = 512

/** The value of the cached length while no property string is cached. */
const NOT_CACHED = -1

let lastLayout = 0

/**
 * Scans a property string `name \u0001 value \u0002 ...` and stores the positions of the properties
 * without creating strings. The rules are those of Java's parser: the last separator is optional,
 * properties without name or value are ignored, and the last of duplicate names is used
 * (docs/protocol/storage.md#properties). One instance is reused for all messages.
 *
 * The messages of a producer mostly have the same names, and values of the same length. A text with
 * the same layout as the previous one is therefore only compared with it, four bytes at a time.
 */
export class PropertyScan {
  count = 0
  buffer: Buffer = Buffer.alloc(0)
  /** An id of the current property layout. It changes with the names or positions, and is unique across instances. */
  layout = 0
  readonly #view = new ByteView()
  readonly #texts = new DecodedTextCache()
  /** Beginning of the text. All stored positions are relative to it. */
  #at = 0
  readonly #nameAt = new Int32Array(PROPERTIES_MAX)
  readonly #nameEnd = new Int32Array(PROPERTIES_MAX)
  readonly #valueEnd = new Int32Array(PROPERTIES_MAX)
  /** Positions of properties with a name but no value. */
  readonly #emptyAt: number[] = []
  /** A 32-bit Bloom filter of the present property names. It speeds up the frequent searches for missing names. */
  #nameBits = 0
  /** Lookup cache: the property name last searched in each hash bucket. Valid until the layout changes. */
  readonly #searchedNames = new Array<string>(32).fill('')
  readonly #foundIndices = new Int32Array(32)
  #searchedBits = 0
  /** The cached property string as 4-byte words, and for each word a mask of the bits that must match. */
  readonly #words = new Int32Array(CACHED_BYTES_MAX / 4)
  readonly #mustMatchBits = new Int32Array(CACHED_BYTES_MAX / 4)
  #cachedBytes = NOT_CACHED
  /**
   * Length of the last scanned property string. A string is cached only if it has the same length as the previous one,
   * because a similar one is then likely to follow.
   */
  #lastScannedBytes = NOT_CACHED

  /** @throws MqError messageIllegal if there are more than 512 properties */
  read(buffer: Buffer, at: number, end: number): void {
    this.buffer = buffer
    this.#at = at
    const view = this.#view.of(buffer)
    if (end - at === this.#cachedBytes && this.#matchesCachedLayout(view, at, end)) return
    this.#cachedBytes = NOT_CACHED
    this.layout = ++lastLayout
    this.#scanText(view, at, end)
    const bytes = end - at
    if (bytes === this.#lastScannedBytes && bytes <= CACHED_BYTES_MAX) this.#cacheText(view, at, end)
    this.#lastScannedBytes = bytes
  }

  /** @returns the index of the property with this name, -1 if there is none */
  find(name: string): number {
    const bit = nameBit(name.length, name.charCodeAt(0))
    return (this.#nameBits & bit) === 0 ? -1 : this.#findAgain(name, bit)
  }

  #findAgain(name: string, bit: number): number {
    const slot = Math.clz32(bit)
    if ((this.#searchedBits & bit) === 0 || this.#searchedNames[slot] !== name) {
      this.#searchedBits |= bit
      this.#searchedNames[slot] = name
      this.#foundIndices[slot] = this.#search(name)
    }
    return this.#foundIndices[slot] as number
  }

  #search(name: string): number {
    const { length } = name
    for (let index = this.count - 1; index >= 0; index--) {
      const at = this.#nameAt[index] as number
      if ((this.#nameEnd[index] as number) - at === length && this.#nameIs(this.#at + at, name)) return index
    }
    return -1
  }

  /** Whether any of these properties exists. */
  hasAny(names: readonly string[]): boolean {
    for (const name of names) if (this.find(name) >= 0) return true
    return false
  }

  /** Whether the property at this index has one of these names. */
  isAnyOf(index: number, names: readonly string[]): boolean {
    const at = this.#nameAt[index] as number
    const length = (this.#nameEnd[index] as number) - at
    for (const name of names) if (name.length === length && this.#nameIs(this.#at + at, name)) return true
    return false
  }

  /** Whether the property exists only without a value. */
  isEmpty(name: string): boolean {
    if (this.#emptyAt.length === 0 || this.find(name) >= 0) return false
    return this.#emptyAt.some((at) => {
      const nameAt = this.#at + at
      return this.#nameIs(nameAt, name) && this.buffer[nameAt + name.length] === NAME_END
    })
  }

  /** Whether the name of any property has this prefix. */
  hasPrefix(prefix: string): boolean {
    for (let index = 0; index < this.count; index++) {
      const at = this.#nameAt[index] as number
      const isLonger = (this.#nameEnd[index] as number) - at >= prefix.length
      if (isLonger && this.#nameIs(this.#at + at, prefix)) return true
    }
    return false
  }

  /** Returns the beginning of the property, which is that of its name. */
  pairAt(index: number): number {
    return this.#at + (this.#nameAt[index] as number)
  }

  name(index: number): string {
    return this.buffer.toString('utf8', this.pairAt(index), this.valueAt(index) - 1)
  }

  valueAt(index: number): number {
    return this.#at + (this.#nameEnd[index] as number) + 1
  }

  /** Returns the end of the value: the position of its separator, or the end of the text. */
  valueEnd(index: number): number {
    return this.#at + (this.#valueEnd[index] as number)
  }

  text(index: number): string {
    return this.#texts.at(index, this.buffer, this.valueAt(index), this.valueEnd(index))
  }

  optionalText(name: string): string | undefined {
    const index = this.find(name)
    return index < 0 ? undefined : this.text(index)
  }

  /** Whether the value equals this word, ignoring case. `word` must be lower-case ASCII. */
  isWord(index: number, word: string): boolean {
    const at = this.valueAt(index)
    if (this.valueEnd(index) - at !== word.length) return false
    for (let i = 0; i < word.length; i++)
      if ((byteAt(this.buffer, at + i) | 0x20) !== word.charCodeAt(i)) return false
    return true
  }

  #scanText(view: DataView, at: number, end: number): void {
    this.count = 0
    clearList(this.#emptyAt)
    this.#nameBits = 0
    this.#searchedBits = 0
    let nameAt = at
    let nameEnd = NOT_CACHED
    for (let i = at; i < end; i++) {
      while (i + 4 <= end && separatorMaskOf(view.getInt32(i)) === 0) i += 4
      if (i === end) break
      const byte = view.getUint8(i)
      if (byte > VALUE_END) continue
      if (byte === NAME_END) {
        if (nameEnd < 0) nameEnd = i
      } else if (byte === VALUE_END) {
        this.#add(nameAt, nameEnd, i)
        nameAt = i + 1
        nameEnd = NOT_CACHED
      }
    }
    this.#add(nameAt, nameEnd, end)
  }

  /** Whether a text of the same length differs from the cached one only in values. */
  #matchesCachedLayout(view: DataView, at: number, end: number): boolean {
    for (let i = 0; at + 4 * i < end; i++) {
      const word = wordAt(view, at + 4 * i, end)
      const known = this.#words[i] as number
      if (word === known) continue
      if (
        ((word ^ known) & (this.#mustMatchBits[i] as number)) !== 0 ||
        separatorMaskOf(word) !== separatorMaskOf(known)
      )
        return false
    }
    return true
  }

  #cacheText(view: DataView, at: number, end: number): void {
    this.#cachedBytes = end - at
    const wordCount = Math.ceil((end - at) / 4)
    for (let i = 0; i < wordCount; i++) this.#words[i] = wordAt(view, at + 4 * i, end)
    this.#mustMatchBits.fill(-1, 0, wordCount)
    for (let index = 0; index < this.count; index++) {
      const valueEnd = this.#valueEnd[index] as number
      for (let i = (this.#nameEnd[index] as number) + 1; i < valueEnd; i++) {
        // Require a byte with the value 3 to stay equal, because `separatorMaskOf` may mistake it for a separator.
        if (view.getUint8(at + i) > 3)
          this.#mustMatchBits[i >>> 2] =
            (this.#mustMatchBits[i >>> 2] as number) & ~(0xff000000 >>> (8 * (i & 3)))
      }
    }
  }

  #add(nameAt: number, nameEnd: number, valueEnd: number): void {
    if (nameEnd <= nameAt) return
    if (valueEnd <= nameEnd + 1) {
      this.#emptyAt.push(nameAt - this.#at)
      return
    }
    const index = this.count
    if (index === PROPERTIES_MAX)
      throw new MqError('messageIllegal', `the message has more than ${PROPERTIES_MAX} properties`)
    this.#nameAt[index] = nameAt - this.#at
    this.#nameEnd[index] = nameEnd - this.#at
    this.#valueEnd[index] = valueEnd - this.#at
    this.#nameBits |= nameBit(nameEnd - nameAt, byteAt(this.buffer, nameAt))
    this.count = index + 1
  }

  #nameIs(at: number, name: string): boolean {
    const buffer = this.buffer
    for (let i = name.length - 1; i >= 0; i--) if (buffer[at + i] !== name.charCodeAt(i)) return false
    return true
  }
}

/** Hashes a property name to one of 32 bits, by its length and first byte. */
function nameBit(length: number, first: number): number {
  return 1 << ((length * 7 + first) & 31)
}

/** Returns four bytes as a word, with zeros after the end of the text. */
function wordAt(view: DataView, at: number, end: number): number {
  if (at + 4 <= end) return view.getInt32(at)
  let word = 0
  for (let i = 0; i < 4; i++) word = (word << 8) | (at + i < end ? view.getUint8(at + i) : 0)
  return word
}

/** Returns a mask of a 4-byte word's bytes that are 0, 1 or 2. It misses none, but can include a 3 before one. */
function separatorMaskOf(word: number): number {
  return (word - 0x03030303) & ~word & 0x80808080
}
