import { MqError } from '../../base/errors.ts'
import { byteAt, int32At, uint16At } from '../bytes/big-endian.ts'
import { requestCodeOfBinary } from '../bytes/binary-code.ts'
import { ByteView } from '../bytes/byte-view.ts'
import { equalsAscii } from '../bytes/repeated-text.ts'
import { JsonScan } from '../json/json-scan.ts'
import { SerializeType } from './frame.ts'
import { CachedHeader, HeaderLayout, type HeaderValues } from './header-layout.ts'
import { Language, languageNumber } from './language.ts'

/** The number of cached header layouts. Each is for a different header length. */
const CACHED_HEADERS_MAX = 32

/**
 * Reads a frame's JSON or binary header without creating an object for it (docs/protocol/remoting.md#header), which
 * saves 1.5 to 2 us per message over JSON.parse. It stores the positions of the fields in `extFields`, and handlers
 * read only those that they need. One instance is reused for all frames; its values are valid until the next `read`.
 */
export class HeaderScan implements HeaderValues {
  code = 0
  language: number = Language.JAVA
  version = 0
  opaque = 0
  flag = 0
  /** Text from the peer, mostly in responses. Undefined if missing or null. */
  remark: string | undefined
  serializeType = 0
  /** Position of the header in `buffer`. */
  at = 0
  end = 0
  buffer: Buffer = Buffer.alloc(0)
  #layout = new HeaderLayout()
  readonly #binaryLayout = this.#layout
  /** The cached header layouts, indexed by header length modulo the cache size. Created on demand. */
  readonly #cachedHeaders: (CachedHeader | undefined)[] = new Array(CACHED_HEADERS_MAX).fill(undefined)
  readonly #view = new ByteView()
  readonly #json = new JsonScan()
  /** Position of the opaque number in a JSON header. */
  #opaqueAt = 0
  #opaqueEnd = 0

  /** @throws MqError badHeader if the header cannot be parsed; the connection must then be closed */
  read(buffer: Buffer, at: number, end: number, serializeType: number): void {
    this.buffer = buffer
    this.at = at
    this.end = end
    this.serializeType = serializeType
    if (serializeType === SerializeType.JSON) this.#readJson(buffer, at, end)
    else this.#readBinary(buffer, at, end)
  }

  get fieldCount(): number {
    return this.#layout.fieldCount
  }

  get isResponse(): boolean {
    return (this.flag & 1) !== 0
  }

  get isOneway(): boolean {
    return (this.flag & 2) !== 0
  }

  /** Returns the index of the field with this name, or -1. If the name is repeated, the last one counts. */
  find(name: string): number {
    const length = name.length
    if (length === 1) return this.letter(name.charCodeAt(0))
    const layout = this.#layout
    for (let index = layout.lastOfLength(length); index >= 0; index = layout.before(index)) {
      const at = this.nameAt(index)
      if (this.nameEnd(index) - at === length && equalsAscii(this.buffer, at, name)) return index
    }
    return -1
  }

  /** Returns the index of the field whose one-letter ASCII name has this character code, or -1. */
  letter(charCode: number): number {
    return this.#layout.letter(charCode)
  }

  valueAt(index: number): number {
    return this.at + (this.#layout.valueAt[index] as number)
  }

  valueEnd(index: number): number {
    return this.at + (this.#layout.valueEnd[index] as number)
  }

  /** Whether the value contains JSON escapes. */
  isEscaped(index: number): boolean {
    return this.#layout.escaped[index] === 1
  }

  name(index: number): string {
    const text = this.buffer.toString('utf8', this.nameAt(index), this.nameEnd(index))
    return this.serializeType === SerializeType.JSON && text.includes('\\') ? unescaped(text) : text
  }

  text(index: number): string {
    const text = this.#layout.texts.at(index, this.buffer, this.valueAt(index), this.valueEnd(index))
    return this.isEscaped(index) ? unescaped(text) : text
  }

  /** Returns the value of a field as text; undefined if it is missing. */
  optionalText(name: string): string | undefined {
    const index = this.find(name)
    return index < 0 ? undefined : this.text(index)
  }

  /**
   * Returns a decimal integer. Values above 2^53 are rounded, such as Go's subVersion in
   * nanoseconds. That is sufficient for values that are only compared.
   * @throws MqError invalidParameter if the text is not a decimal integer of at most 19 digits
   */
  integer(index: number, name: string): number {
    const buffer = this.buffer
    let at = this.valueAt(index)
    const end = this.valueEnd(index)
    const negative = buffer[at] === 45
    if (negative) at++
    let value = 0
    let bad = at >= end || end - at > 19
    for (; at < end && !bad; at++) {
      const digit = byteAt(buffer, at) - 48
      bad = digit < 0 || digit > 9
      value = value * 10 + digit
    }
    if (bad)
      throw new MqError(
        'invalidParameter',
        `${name} must be an integer, got "${this.text(index).slice(0, 40)}"`,
      )
    return negative ? -value : value
  }

  /**
   * Returns a required field as a decimal integer.
   * @throws MqError invalidParameter if the field is missing or its absolute value is above 2^53
   */
  requiredInteger(name: string): number {
    const index = this.find(name)
    if (index < 0) throw new MqError('invalidParameter', `the request has no field ${name}`)
    return this.#safeInteger(index, name)
  }

  #safeInteger(index: number, name: string): number {
    const value = this.integer(index, name)
    if (!Number.isSafeInteger(value))
      throw new MqError('invalidParameter', `${name} is too large: ${this.text(index)}, the maximum is 2^53`)
    return value
  }

  optionalInteger(name: string, fallback: number): number {
    const index = this.find(name)
    return index < 0 ? fallback : this.#safeInteger(index, name)
  }

  requiredText(name: string): string {
    const index = this.find(name)
    if (index < 0) throw new MqError('invalidParameter', `the request has no field ${name}`)
    return this.text(index)
  }

  /** Like Java's Boolean.parseBoolean: "true" in any case is true, everything else is false. */
  boolean(index: number): boolean {
    const at = this.valueAt(index)
    return (
      this.valueEnd(index) - at === 4 && this.buffer.toString('latin1', at, at + 4).toLowerCase() === 'true'
    )
  }

  optionalBoolean(name: string): boolean | undefined {
    const index = this.find(name)
    return index < 0 ? undefined : this.boolean(index)
  }

  /** Returns all fields as an object without a prototype. */
  fields(): Record<string, string> {
    const fields: Record<string, string> = Object.create(null)
    for (let index = 0; index < this.fieldCount; index++) fields[this.name(index)] = this.text(index)
    return fields
  }

  /** Whether the value consists of exactly these bytes, without escapes. */
  valueEquals(index: number, bytes: Buffer): boolean {
    const at = this.valueAt(index)
    const length = bytes.length
    if (this.valueEnd(index) - at !== length) return false
    const buffer = this.buffer
    for (let i = 0; i < length; i++) if (buffer[at + i] !== bytes[i]) return false
    return true
  }

  nameAt(index: number): number {
    return this.at + (this.#layout.keyAt[index] as number)
  }

  nameEnd(index: number): number {
    return this.at + (this.#layout.keyEnd[index] as number)
  }

  #add(keyAt: number, keyEnd: number, valueAt: number, valueEnd: number, escaped: boolean): void {
    const { at } = this
    this.#layout.add(keyAt - at, keyEnd - at, valueAt - at, valueEnd - at, escaped)
    if (keyEnd - keyAt === 1) this.#layout.addLetter(byteAt(this.buffer, keyAt))
  }

  #readJson(buffer: Buffer, at: number, end: number): void {
    const slot = (end - at) % CACHED_HEADERS_MAX
    const known = this.#cachedHeaders[slot]
    if (known?.fits(this.#view.of(buffer), at, end)) {
      this.#layout = known
      this.#setValues(known)
      return
    }
    const layout = known ?? new CachedHeader()
    this.#cachedHeaders[slot] = layout
    this.#layout = layout
    layout.clear()
    this.#scanJson(buffer, at, end)
    layout.remember(buffer, { at, end }, this, { at: this.#opaqueAt, end: this.#opaqueEnd })
  }

  #setValues({ code, language, version, opaque, flag, remark }: HeaderValues): void {
    this.code = code
    this.language = language
    this.version = version
    this.opaque = opaque
    this.flag = flag
    this.remark = remark
  }

  #scanJson(buffer: Buffer, at: number, end: number): void {
    this.#setValues(DEFAULT_VALUES)
    this.#opaqueEnd = this.#opaqueAt = at
    const json = this.#json
    json.begin(buffer, at, end)
    json.enterObject()
    while (json.nextKey()) {
      const { keyAt } = json
      switch (keyName(buffer, keyAt, json.keyEnd)) {
        case KEY_CODE:
          this.code = json.integerValue()
          break
        case KEY_FLAG:
          this.flag = json.integerValue()
          break
        case KEY_OPAQUE:
          this.opaque = json.integerValue()
          this.#opaqueAt = json.valueAt
          this.#opaqueEnd = json.valueEnd
          break
        case KEY_VERSION:
          this.version = json.integerValue()
          break
        case KEY_LANGUAGE:
          this.language = this.#languageValue()
          break
        case KEY_REMARK:
          this.remark = json.textValue()
          break
        case KEY_EXT_FIELDS:
          this.#readExtFields()
          break
        default:
          json.skipValue()
      }
    }
    json.finish()
  }

  #languageValue(): number {
    const json = this.#json
    json.scalarValue()
    const at = json.valueAt
    // Compare with the bytes of "JAVA", to avoid creating a string.
    if (json.valueEnd - at === 4 && int32At(this.buffer, at) === 0x4a415641) return Language.JAVA
    return languageNumber(this.buffer.toString('latin1', at, Math.min(json.valueEnd, at + 16)))
  }

  #readExtFields(): void {
    const json = this.#json
    if (!json.enterObjectOrNull()) return
    while (json.nextKey()) {
      const { keyAt, keyEnd } = json
      if (json.scalarValue()) this.#add(keyAt, keyEnd, json.valueAt, json.valueEnd, json.valueEscaped)
    }
  }

  #readBinary(buffer: Buffer, at: number, end: number): void {
    this.#layout = this.#binaryLayout
    this.#layout.clear()
    if (end - at < 21) throw new MqError('badHeader', `the binary header has only ${end - at} bytes`)
    this.code = (uint16At(buffer, at) << 16) >> 16
    this.language = byteAt(buffer, at + 2)
    this.version = (uint16At(buffer, at + 3) << 16) >> 16
    this.opaque = int32At(buffer, at + 5)
    this.flag = int32At(buffer, at + 9)
    if (!this.isResponse) this.code = requestCodeOfBinary(this.code)
    const remarkBytes = int32At(buffer, at + 13)
    const areaAt = at + 17 + remarkBytes
    if (remarkBytes < 0 || areaAt + 4 > end)
      throw new MqError('badHeader', `invalid remark length ${remarkBytes} in the binary header`)
    this.remark = remarkBytes > 0 ? buffer.toString('utf8', at + 17, areaAt) : undefined
    const areaBytes = int32At(buffer, areaAt)
    if (areaBytes < 0 || areaAt + 4 + areaBytes > end)
      throw new MqError('badHeader', `invalid length ${areaBytes} of the fields in the binary header`)
    this.#readEntries(areaAt + 4, areaAt + 4 + areaBytes)
  }

  /**
   * Reads the entries of the binary format: int16 key length, key, int32 value length, value. A
   * length of 0 means null in Java; such entries are omitted.
   */
  #readEntries(from: number, end: number): void {
    const buffer = this.buffer
    let at = from
    while (at < end) {
      const keyAt = at + 2
      const keyEnd = keyAt + uint16At(buffer, at)
      if (keyEnd + 4 > end) throw new MqError('badHeader', 'a field name exceeds the binary header')
      const valueAt = keyEnd + 4
      const valueBytes = int32At(buffer, keyEnd)
      if (valueBytes < 0 || valueAt + valueBytes > end)
        throw new MqError('badHeader', `invalid field length ${valueBytes} in the binary header`)
      at = valueAt + valueBytes
      if (keyEnd > keyAt && valueBytes > 0) this.#add(keyAt, keyEnd, valueAt, at, false)
    }
  }
}

const DEFAULT_VALUES: HeaderValues = {
  code: 0,
  language: Language.JAVA,
  version: 0,
  opaque: 0,
  flag: 0,
  remark: undefined,
}

const [KEY_OTHER, KEY_CODE, KEY_FLAG, KEY_OPAQUE, KEY_VERSION, KEY_LANGUAGE, KEY_REMARK, KEY_EXT_FIELDS] = [
  0, 1, 2, 3, 4, 5, 6, 7,
]

/** Returns a code for a top-level header key, matching it by length first and then by its text. */
function keyName(buffer: Buffer, at: number, end: number): number {
  switch (end - at) {
    case 4:
      if (equalsAscii(buffer, at, 'code')) return KEY_CODE
      return equalsAscii(buffer, at, 'flag') ? KEY_FLAG : KEY_OTHER
    case 6:
      if (equalsAscii(buffer, at, 'opaque')) return KEY_OPAQUE
      return equalsAscii(buffer, at, 'remark') ? KEY_REMARK : KEY_OTHER
    case 7:
      return equalsAscii(buffer, at, 'version') ? KEY_VERSION : KEY_OTHER
    case 8:
      return equalsAscii(buffer, at, 'language') ? KEY_LANGUAGE : KEY_OTHER
    case 9:
      return equalsAscii(buffer, at, 'extFields') ? KEY_EXT_FIELDS : KEY_OTHER
    default:
      return KEY_OTHER
  }
}

function unescaped(text: string): string {
  try {
    return JSON.parse(`"${text}"`)
  } catch (cause) {
    throw new MqError('badHeader', 'the header contains a string with an invalid escape', { cause })
  }
}
