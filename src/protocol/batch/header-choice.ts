import { isUtf8 } from 'node:buffer'
import { int32At } from '../bytes/big-endian.ts'
import { VarintReader } from '../bytes/varint.ts'
import { isSystemName, nameHashOf } from './header-names.ts'
import type { KafkaRecordCursor } from './kafka-record-cursor.ts'

/** Only the last 63 headers of a Kafka record can become properties, so that a header's position fits into one byte. */
export const CANDIDATES_MAX = 63

/** Maximum total size of the headers that are stored as properties. */
const PLAIN_BYTES_MAX = 24 * 1024

/** A longer Kafka key is not stored in the property KEYS. */
const KEYS_BYTES_MAX = 1024

const TAGS_WORD = Buffer.from('TAGS').readInt32BE()

const [TAB, CARRIAGE_RETURN, SPACE, DELETE] = [9, 13, 32, 127]

/**
 * Decides which headers of a Kafka record become ordinary message properties: those with a plain-text name and value.
 * Of headers with the same name only the last can, which is the one that Kafka's clients use.
 */
export class HeaderChoice {
  /** Number of leading headers that cannot become properties, because the record has too many. */
  skipped = 0
  /** Number of headers that are properties. */
  plainCount = 0
  /** For each of the record's last headers: 1 if it is stored as an ordinary message property. */
  readonly isPlain = new Uint8Array(CANDIDATES_MAX)
  readonly nameAt = new Int32Array(CANDIDATES_MAX)
  readonly nameEnd = new Int32Array(CANDIDATES_MAX)
  readonly valueAt = new Int32Array(CANDIDATES_MAX)
  readonly valueEnd = new Int32Array(CANDIDATES_MAX)
  readonly hashes = new Int32Array(CANDIDATES_MAX)
  readonly #reader = new VarintReader()

  choose(record: KafkaRecordCursor): void {
    const { buffer, headerCount } = record
    this.skipped = Math.max(headerCount - CANDIDATES_MAX, 0)
    this.plainCount = 0
    this.#locate(record)
    const count = headerCount - this.skipped
    let bytes = 0
    for (let index = 0; index < count; index++) {
      const at = this.nameAt[index] as number
      const end = this.nameEnd[index] as number
      const valueAt = this.valueAt[index] as number
      const valueEnd = this.valueEnd[index] as number
      const pairBytes = end - at + valueEnd - valueAt + 2
      const isPlain =
        bytes + pairBytes <= PLAIN_BYTES_MAX &&
        isText(buffer, at, end, true) &&
        isText(buffer, valueAt, valueEnd, true) &&
        !isSystemName(buffer, at, end, this.hashes[index] as number) &&
        !this.#isRepeated(buffer, index, count)
      this.isPlain[index] = isPlain ? 1 : 0
      if (!isPlain) continue
      bytes += pairBytes
      this.plainCount++
    }
  }

  /** Returns the index, among the headers that may become properties, of the one that becomes the tag; -1 if none. */
  findTag(record: KafkaRecordCursor): number {
    const { buffer, end, headerCount, headersAt } = record
    const reader = this.#reader.begin(buffer, headersAt, end)
    let last = -1
    for (let index = 0; index < headerCount; index++) {
      if (reader.field(0) === 4 && int32At(buffer, reader.at - 4) === TAGS_WORD) last = index
      reader.field(-1)
    }
    if (last < 0) return -1
    this.choose(record)
    return this.isPlain[last - this.skipped] === 1 ? last - this.skipped : -1
  }

  #locate({ buffer, end, headerCount, headersAt }: KafkaRecordCursor): void {
    const reader = this.#reader.begin(buffer, headersAt, end)
    for (let index = -this.skipped; index < headerCount - this.skipped; index++) {
      const nameBytes = reader.field(0)
      const nameEnd = reader.at
      const valueBytes = Math.max(reader.field(-1), 0)
      if (index < 0) continue
      this.nameAt[index] = nameEnd - nameBytes
      this.nameEnd[index] = nameEnd
      this.valueAt[index] = reader.at - valueBytes
      this.valueEnd[index] = reader.at
      this.hashes[index] = nameHashOf(buffer, nameEnd - nameBytes, nameEnd)
    }
  }

  /** Whether a later header has the same name. */
  #isRepeated(buffer: Buffer, index: number, count: number): boolean {
    const { nameAt, nameEnd } = this
    for (let later = index + 1; later < count; later++) {
      if (this.hashes[later] !== this.hashes[index]) continue
      if (buffer.compare(buffer, nameAt[later], nameEnd[later], nameAt[index], nameEnd[index]) === 0)
        return true
    }
    return false
  }
}

/** Whether a key is stored as the property KEYS. */
export function isPlainKey(buffer: Buffer, at: number, end: number): boolean {
  return end - at <= KEYS_BYTES_MAX && isText(buffer, at, end, false)
}

/**
 * Whether bytes are UTF-8 without control characters, and not empty. RocketMQ's clients decode all properties
 * as one text.
 * @param mayHaveBlanks whether spaces, tabs and line ends are allowed
 */
function isText(buffer: Buffer, at: number, end: number, mayHaveBlanks: boolean): boolean {
  let bits = 0
  for (let index = at; index < end; index++) {
    const byte = buffer[index] as number
    bits |= byte
    if (byte > SPACE && byte !== DELETE) continue
    if (!mayHaveBlanks || (byte !== SPACE && (byte < TAB || byte > CARRIAGE_RETURN))) return false
  }
  return end > at && (bits < 0x80 || isUtf8(buffer.subarray(at, end)))
}
