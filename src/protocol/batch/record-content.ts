import { MqError } from '../../base/errors.ts'
import { ByteView, copyBytes } from '../bytes/byte-view.ts'
import { putVarint, VarintReader, varintBytes } from '../bytes/varint.ts'
import { decompressBody } from '../message/message-body.ts'
import { PROPERTIES_MAX, PropertyScan } from '../message/property-scan.ts'
import { RecordExtras } from '../message/record-extras.ts'
import type { RecordScan } from '../message/record-scan.ts'
import { MessageSysFlag } from '../message/sys-flag.ts'
import { PLAIN_BODY_BYTES_MAX } from '../model/body-limits.ts'
import { CANDIDATES_MAX } from './header-choice.ts'
import { isSystemName, nameHashOf } from './header-names.ts'
import { HEADER_ORDER, isOrderMark } from './header-order.ts'

const NULL = -1

/**
 * The key, value and headers of a stored message, as a record of Kafka has them. It is the reverse of `StoredForm`,
 * and also reads the messages of RocketMQ's producers. One instance is reused.
 *
 *     keyLength:varint  key  valueLength:varint  value  count:varint  count x header
 */
export class RecordContent {
  /** The properties of the message. */
  readonly properties = new PropertyScan()
  readonly #extras = new RecordExtras()
  readonly #reader = new VarintReader()
  readonly #target = new ByteView()
  readonly #source = new ByteView()
  #body: Buffer = Buffer.alloc(0)
  #bodyEnd = 0
  /** Indices of the properties that become Kafka headers. Reused while messages have the same property layout. */
  readonly #headerPropertyIndices = new Int32Array(PROPERTIES_MAX)
  /** Hashes of the property names, by property index. */
  readonly #nameHashes = new Int32Array(PROPERTIES_MAX)
  #plainCount = 0
  #plainBytes = 0
  #layout = -1

  /**
   * Reads a message. Its buffer must not change before `put`.
   * @returns the number of bytes that `put` writes
   */
  read(record: RecordScan): number {
    const { properties } = this
    const extras = this.#extras
    properties.read(record.buffer, record.propertiesAt, record.propertiesEnd)
    if (properties.layout !== this.#layout) this.#findHeaders()
    if (this.#plainCount > 1) this.#restoreOrder()
    const inflated = (record.sysFlag & MessageSysFlag.COMPRESSED) === 0 ? undefined : this.#inflated(record)
    this.#body = inflated ?? record.buffer
    this.#bodyEnd = inflated ? inflated.length : record.bodyEnd
    extras.read(properties, this.#body, inflated ? 0 : record.bodyAt, this.#bodyEnd)
    return (
      (extras.isKeyNull ? 1 : fieldBytes(extras.keyEnd - extras.keyAt)) +
      fieldBytes(this.#bodyEnd - extras.valueAt) +
      varintBytes(this.#plainCount + extras.headerCount) +
      this.#plainBytes +
      (extras.headerCount > 0 ? this.#extraBytes() : 0)
    )
  }

  /** Writes the key, value and headers of the message that was last read. @returns the position after them */
  put(target: Buffer, at: number): number {
    const extras = this.#extras
    this.#target.of(target)
    let to = extras.isKeyNull
      ? putVarint(target, at, NULL)
      : this.#putField(at, extras.key, extras.keyAt, extras.keyEnd)
    to = extras.isValueNull
      ? putVarint(target, to, NULL)
      : this.#putField(to, this.#body, extras.valueAt, this.#bodyEnd)
    to = putVarint(target, to, this.#plainCount + extras.headerCount)
    const reader = this.#reader.begin(extras.headers, extras.headersAt, extras.headersEnd)
    let plain = 0
    for (let left = extras.headerCount; left > 0; left--) {
      const position = Math.min(reader.varint(), this.#plainCount)
      while (plain < position) to = this.#putPlain(to, plain++)
      const headerAt = reader.at
      reader.field(0)
      reader.field(NULL)
      this.#source.of(extras.headers)
      to = copyBytes(this.#target, to, this.#source, headerAt, reader.at)
    }
    while (plain < this.#plainCount) to = this.#putPlain(to, plain++)
    return to
  }

  #findHeaders(): void {
    const { properties } = this
    const { buffer } = properties
    this.#layout = properties.layout
    this.#plainCount = 0
    this.#plainBytes = 0
    for (let index = 0; index < properties.count; index++) {
      const at = properties.pairAt(index)
      const end = properties.valueAt(index) - 1
      const hash = nameHashOf(buffer, at, end)
      if (isSystemName(buffer, at, end, hash)) continue
      this.#nameHashes[index] = hash
      this.#headerPropertyIndices[this.#plainCount++] = index
      this.#plainBytes += fieldBytes(end - at) + fieldBytes(properties.valueEnd(index) - end - 1)
    }
  }

  /** Sorts the headers by the order property. Headers that it does not list come last. */
  #restoreOrder(): void {
    const { properties } = this
    const order = properties.find(HEADER_ORDER)
    if (order < 0) return
    const plain = this.#headerPropertyIndices
    const count = this.#plainCount
    const first = properties.valueAt(order)
    const end = Math.min(properties.valueEnd(order), first + 2 * CANDIDATES_MAX)
    for (let at = first, placed = 0; at + 2 <= end; at += 2) {
      let found = placed
      while (
        found < count &&
        !isOrderMark(properties.buffer, at, this.#nameHashes[plain[found] as number] as number)
      )
        found++
      if (found === count) continue
      if (found > placed) {
        const index = plain[found] as number
        plain.copyWithin(placed + 1, placed, found)
        plain[placed] = index
        // Invalidate the cache: the next message with this property layout may have another header order.
        this.#layout = -1
      }
      placed++
    }
  }

  /** Decompresses the body. Undefined on failure: it is then delivered as is, so the partition stays readable. */
  #inflated({ bodyAt, bodyEnd, buffer, sysFlag }: RecordScan): Buffer | undefined {
    try {
      return decompressBody(buffer.subarray(bodyAt, bodyEnd), sysFlag, PLAIN_BODY_BYTES_MAX)
    } catch (error) {
      if (error instanceof MqError) return undefined
      throw error
    }
  }

  /** Size of the Kafka headers that are packed into the extras property, without their position bytes. */
  #extraBytes(): number {
    const { headerCount, headers, headersAt, headersEnd } = this.#extras
    const reader = this.#reader.begin(headers, headersAt, headersEnd)
    let bytes = 0
    for (let left = headerCount; left > 0; left--) {
      reader.varint()
      const headerAt = reader.at
      reader.field(0)
      reader.field(NULL)
      bytes += reader.at - headerAt
    }
    return bytes
  }

  #putPlain(at: number, plain: number): number {
    const { properties } = this
    const index = this.#headerPropertyIndices[plain] as number
    const valueAt = properties.valueAt(index)
    const to = this.#putField(at, properties.buffer, properties.pairAt(index), valueAt - 1)
    return this.#putField(to, properties.buffer, valueAt, properties.valueEnd(index))
  }

  #putField(at: number, source: Buffer, from: number, end: number): number {
    this.#source.of(source)
    return copyBytes(this.#target, putVarint(this.#target.buffer, at, end - from), this.#source, from, end)
  }
}

function fieldBytes(length: number): number {
  return varintBytes(length) + length
}
