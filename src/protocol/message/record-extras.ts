// The extras property holds the parts of a Kafka record that KEYS, properties and body cannot express
// (docs/kafka/records.md):
//
//     property   flags:digit  [base64 of the extras | their size in decimal, if they precede the value in the body]
//     extras     keyLength:varint  key  count:varint  count x (position:varint  header)
//     header     nameLength:varint  name  valueLength:varint  value
//
// A length of -1 is null. `position` is the number of headers before this one that are ordinary properties.
import { readBase64 } from '../bytes/base64.ts'
import { VarintReader } from '../bytes/varint.ts'
import { PropertyName } from './message-properties.ts'
import type { PropertyScan } from './property-scan.ts'

export const EXTRAS = 'TERN_RECORD'

export const ExtrasFlag = { NULL_VALUE: 1, IN_BODY: 2 } as const

const DIGIT_0 = 48
const NONE: Buffer = Buffer.alloc(0)

/**
 * Finds the Kafka key, value and extra headers of any message. One instance is reused.
 *
 * A RocketMQ program may forward the extras property with another body or key. These then take precedence, and extras
 * that do not fit are ignored.
 */
export class RecordExtras {
  /** Buffer with the key between `keyAt` and `keyEnd`, unless `isKeyNull`. */
  key = NONE
  keyAt = 0
  keyEnd = 0
  isKeyNull = true
  /** Position in the body at which the record's value begins. */
  valueAt = 0
  isValueNull = false
  /** Buffer with `headerCount` headers and their positions, between `headersAt` and `headersEnd`. */
  headers = NONE
  headersAt = 0
  headersEnd = 0
  headerCount = 0
  readonly #reader = new VarintReader()
  #decoded = NONE

  /** Extracts a message's Kafka key, value and headers. @param body holds the uncompressed body in `[at, end)` */
  read(properties: PropertyScan, body: Buffer, at: number, end: number): void {
    this.isKeyNull = true
    this.valueAt = at
    this.isValueNull = false
    this.headerCount = 0
    const index = properties.find(EXTRAS)
    if (index >= 0) {
      const flags = (properties.buffer[properties.valueAt(index)] as number) - DIGIT_0
      if ((flags & ExtrasFlag.IN_BODY) === 0) this.#decode(properties, index)
      else this.#readInBody(Number(properties.text(index).slice(1)), body, end)
      this.isValueNull = (flags & ExtrasFlag.NULL_VALUE) !== 0 && this.valueAt === end
    }
    const keys = properties.find(PropertyName.KEYS)
    if (keys >= 0) this.#setKey(properties.buffer, properties.valueAt(keys), properties.valueEnd(keys))
  }

  #decode(properties: PropertyScan, index: number): void {
    const at = properties.valueAt(index) + 1
    const end = properties.valueEnd(index)
    if (end - at > this.#decoded.length) this.#decoded = Buffer.allocUnsafeSlow(2 * (end - at))
    const bytes = readBase64(this.#decoded, properties.buffer, at, end)
    if (bytes > 0) this.#parse(this.#decoded, 0, bytes)
  }

  #readInBody(bytes: number, body: Buffer, end: number): void {
    const at = this.valueAt
    if (bytes <= end - at && this.#parse(body, at, at + bytes)) this.valueAt += bytes
  }

  /** Parses the encoded extras. Returns false, and changes nothing, if they are invalid. */
  #parse(buffer: Buffer, at: number, end: number): boolean {
    const reader = this.#reader.begin(buffer, at, end)
    const keyBytes = reader.field(-1)
    const keyEnd = reader.at
    const count = reader.varint()
    const headersAt = reader.at
    for (let left = count; left > 0 && !reader.isDamaged; left--) {
      reader.varint()
      reader.field(0)
      reader.field(-1)
    }
    if (reader.isDamaged || reader.at !== end || count < 0) return false
    if (keyBytes >= 0) this.#setKey(buffer, keyEnd - keyBytes, keyEnd)
    this.headers = buffer
    this.headersAt = headersAt
    this.headersEnd = end
    this.headerCount = count
    return true
  }

  #setKey(buffer: Buffer, at: number, end: number): void {
    this.key = buffer
    this.keyAt = at
    this.keyEnd = end
    this.isKeyNull = false
  }
}
