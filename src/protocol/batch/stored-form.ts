import { base64Length, putBase64 } from '../bytes/base64.ts'
import { ByteView, copyBytes } from '../bytes/byte-view.ts'
import { putVarint, VarintReader } from '../bytes/varint.ts'
import { PropertyName } from '../message/message-properties.ts'
import { PROPERTIES_BYTES_MAX } from '../message/record-draft.ts'
import { EXTRAS, ExtrasFlag } from '../message/record-extras.ts'
import { HeaderChoice, isPlainKey } from './header-choice.ts'
import { HEADER_ORDER, putOrderMark } from './header-order.ts'
import type { KafkaRecordCursor } from './kafka-record-cursor.ts'

const [NAME_END, SEPARATOR, DIGIT_0] = [1, 2, 48]

/** Size limit of the properties made from a Kafka record. Leaves room for the producer mark and retry properties. */
const RECORD_PROPS_BYTES_MAX = 30 * 1024

/** Bytes for the names, separators, flags and counts of the KEYS, header order and extras properties. */
const OVERHEAD_BYTES = 60

/** Upper bound of the size of body and properties when this Kafka record is stored as a message. */
export function storedSizeUpperBound({ bytes, valueBytes }: KafkaRecordCursor): number {
  // Reserve twice the size of key and headers: at worst, a two-byte header and its position take four base64 digits.
  return OVERHEAD_BYTES + 2 * bytes - Math.max(valueBytes, 0)
}

/**
 * Converts a Kafka record to the body and properties of a stored message (docs/kafka/records.md). `RecordContent` is
 * the reverse. One instance is reused.
 */
export class StoredForm {
  /** The encoded properties up to `propertiesEnd`, each with its separator. The caller may append more. */
  readonly properties: Buffer = Buffer.allocUnsafeSlow(PROPERTIES_BYTES_MAX)
  propertiesEnd = 0
  /** Whether the properties may include KEYS or TAGS. */
  mayHaveKeys = false
  body: Buffer = this.properties
  bodyAt = 0
  bodyEnd = 0
  readonly #headers = new HeaderChoice()
  readonly #reader = new VarintReader()
  readonly #source = new ByteView()
  readonly #target = new ByteView()
  readonly #extras = new ByteView()
  readonly #scratch: Buffer = Buffer.allocUnsafeSlow(RECORD_PROPS_BYTES_MAX)

  constructor() {
    this.#target.of(this.properties)
  }

  set(record: KafkaRecordCursor): void {
    const { buffer, headerCount, keyAt, keyBytes, valueAt, valueBytes } = record
    this.#source.of(buffer)
    this.body = buffer
    this.bodyAt = valueAt
    this.bodyEnd = valueAt + Math.max(valueBytes, 0)
    this.propertiesEnd = 0
    const isKeyPlain = isPlainKey(buffer, keyAt, keyAt + keyBytes)
    if (isKeyPlain) {
      this.#putText(PropertyName.KEYS, NAME_END)
      this.#putBytes(keyAt, keyAt + keyBytes, SEPARATOR)
    }
    const plainCount = headerCount > 0 ? this.#putHeaders(record) : 0
    this.mayHaveKeys = isKeyPlain || plainCount > 0
    const extraKeyBytes = isKeyPlain ? -1 : keyBytes
    if (extraKeyBytes >= 0 || plainCount < headerCount || valueBytes < 0)
      this.#putExtras(record, extraKeyBytes, headerCount - plainCount)
  }

  /** Writes the plain-text headers as properties. @returns their number */
  #putHeaders(record: KafkaRecordCursor): number {
    const headers = this.#headers
    headers.choose(record)
    for (let index = 0; index < record.headerCount - headers.skipped; index++) {
      if (headers.isPlain[index] === 0) continue
      this.#putBytes(headers.nameAt[index] as number, headers.nameEnd[index] as number, NAME_END)
      this.#putBytes(headers.valueAt[index] as number, headers.valueEnd[index] as number, SEPARATOR)
    }
    if (headers.plainCount > 1) this.#putHeaderOrder(record.headerCount - headers.skipped)
    return headers.plainCount
  }

  #putHeaderOrder(candidateCount: number): void {
    const { hashes, isPlain } = this.#headers
    this.#putText(HEADER_ORDER, NAME_END)
    for (let index = 0; index < candidateCount; index++)
      if (isPlain[index] === 1)
        this.propertiesEnd = putOrderMark(this.properties, this.propertiesEnd, hashes[index] as number)
    this.properties[this.propertiesEnd++] = SEPARATOR
  }

  /** Packs the key and headers that cannot be plain properties into the extras. `keyBytes` is -1 for a plain key. */
  #putExtras(record: KafkaRecordCursor, keyBytes: number, headerCount: number): void {
    const { properties } = this
    const valueBytes = this.bodyEnd - this.bodyAt
    const bytesMax = record.bytes - valueBytes + headerCount
    const extras = bytesMax <= RECORD_PROPS_BYTES_MAX ? this.#scratch : Buffer.allocUnsafe(bytesMax)
    const bytes = keyBytes < 0 && headerCount === 0 ? 0 : this.#encode(extras, record, keyBytes, headerCount)
    const isInBody = this.propertiesEnd + base64Length(bytes) > RECORD_PROPS_BYTES_MAX
    this.#putText(EXTRAS, NAME_END)
    properties[this.propertiesEnd++] =
      DIGIT_0 + (record.valueBytes < 0 ? ExtrasFlag.NULL_VALUE : 0) + (isInBody ? ExtrasFlag.IN_BODY : 0)
    if (isInBody) {
      this.#putText(String(bytes), SEPARATOR)
      this.body = Buffer.concat([extras.subarray(0, bytes), this.body.subarray(this.bodyAt, this.bodyEnd)])
      this.bodyAt = 0
      this.bodyEnd = this.body.length
      return
    }
    this.propertiesEnd = putBase64(properties, this.propertiesEnd, extras, 0, bytes)
    properties[this.propertiesEnd++] = SEPARATOR
  }

  /** Encodes the key and headers that cannot be plain properties into `extras`. @returns the encoded size */
  #encode(extras: Buffer, record: KafkaRecordCursor, keyBytes: number, headerCount: number): number {
    const { isPlain, skipped } = this.#headers
    const target = this.#extras
    target.of(extras)
    let to = putVarint(extras, 0, keyBytes)
    if (keyBytes > 0) to = copyBytes(target, to, this.#source, record.keyAt, record.keyAt + keyBytes)
    to = putVarint(extras, to, headerCount)
    const reader = this.#reader.begin(record.buffer, record.headersAt, record.end)
    for (let index = 0, position = 0; index < record.headerCount; index++) {
      const { at } = reader
      reader.field(0)
      reader.field(-1)
      if (index >= skipped && isPlain[index - skipped] === 1) position++
      else to = copyBytes(target, putVarint(extras, to, position), this.#source, at, reader.at)
    }
    return to
  }

  #putText(text: string, endByte: number): void {
    const { properties } = this
    let to = this.propertiesEnd
    for (let index = 0; index < text.length; index++) properties[to++] = text.charCodeAt(index)
    properties[to] = endByte
    this.propertiesEnd = to + 1
  }

  #putBytes(at: number, end: number, endByte: number): void {
    const to = copyBytes(this.#target, this.propertiesEnd, this.#source, at, end)
    this.properties[to] = endByte
    this.propertiesEnd = to + 1
  }
}
