import { int32At } from '../bytes/big-endian.ts'
import { ByteView, copyBytes, setInt64 } from '../bytes/byte-view.ts'
import { bodyCrc, copyWithCrc } from '../bytes/crc32.ts'
import { batchCountIn } from './batch-count.ts'
import { MessageSysFlag } from './sys-flag.ts'

/**
 * Magic codes in the commit log: a message with a 1-byte topic length, one with a 2-byte topic
 * length, and the end of a file.
 */
export const RecordMagic = { V1: 0xdaa320a7 | 0, V2: 0xdaa320ab | 0, BLANK: 0xcbd43194 | 0 } as const

/** Common beginning of both magic codes of messages, and its position in a record. Used to search for records. */
export const MAGIC_BEGIN = Buffer.from([0xda, 0xa3, 0x20])
export const MAGIC_AT = 4
export const SYS_FLAG_AT = 36

/** Size of a V1 record with IPv4 hosts and without body, topic and properties. */
export const RECORD_BYTES_MIN = 91

/** Size of the blank record at the end of a commit log file: the number of remaining bytes, and `RecordMagic.BLANK`. */
export const BLANK_BYTES = 8

/** Maximum size of the properties, because their length is a Java short. */
export const PROPERTIES_BYTES_MAX = 32_767

/** Beginning of the property with the CRC of the whole record, and its size with ten digits and a separator. */
export const CRC_PROPERTY = Buffer.from('__CRC32#\u0001')
export const CRC_PROPERTY_BYTES = 20

const SEPARATOR = 2
const [DIGIT_0, CRC_DIGITS] = [48, 10]
const TOPIC_BYTES_MAX_V1 = 127
const EMPTY = Buffer.alloc(0)

/**
 * A message to be stored: the fields of a commit log record (docs/protocol/storage.md#record).
 * Topic, body and properties are ranges of existing buffers. One instance is reused for all
 * messages, to avoid allocations.
 */
export class RecordDraft {
  queueId = 0
  flag = 0
  queueOffset = 0
  /** The record's sysFlag without the bits for IPv6 hosts, which are derived from the lengths of the hosts. */
  sysFlag = 0
  bornTimestampMs = 0
  /** The sender's address: 4 or 16 bytes of IP address, then 4 bytes of port. */
  bornHost: Buffer = EMPTY
  storeTimestampMs = 0
  /** The broker's address: 4 or 16 bytes of IP address, then 4 bytes of port. */
  storeHost: Buffer = EMPTY
  reconsumeTimes = 0
  preparedTransactionOffset = 0
  body: Buffer = EMPTY
  bodyAt = 0
  bodyEnd = 0
  /** The topic name in UTF-8. More than 127 bytes require a V2 record. */
  topic: Buffer = EMPTY
  /** First part of the properties, if they are in two buffers. One separator must be between both parts. */
  front: Buffer = EMPTY
  frontAt = 0
  frontEnd = 0
  /** The buffer with the encoded properties: `name \u0001 value \u0002 ...` */
  properties: Buffer = EMPTY
  propertiesAt = 0
  propertiesEnd = 0
  /**
   * Whether to append a property with the CRC of everything before it (RocketMQ's
   * enabledAppendPropCRC). Omitted if the properties would become too long.
   */
  hasCrc = false
  readonly #target = new ByteView()
  readonly #body = new ByteView()
  readonly #front = new ByteView()
  readonly #properties = new ByteView()

  /** Whether the record has the flag INNER_BATCH and a valid property INNER_NUM. */
  get isBatch(): boolean {
    return this.#batchCount() > 0
  }

  /** Number of queue offsets that the record covers. Read from its bytes, so that crash recovery counts the same. */
  get count(): number {
    return this.#batchCount() || 1
  }

  /** Size of the whole record. */
  get bytes(): number {
    const topicLengthBytes = this.topic.length > TOPIC_BYTES_MAX_V1 ? 2 : 1
    return (
      RECORD_BYTES_MIN -
      17 +
      this.bornHost.length +
      this.storeHost.length +
      topicLengthBytes +
      (this.bodyEnd - this.bodyAt) +
      this.topic.length +
      this.#propertiesBytes() +
      (this.hasCrc ? this.#crcBytes() : 0)
    )
  }

  /**
   * Writes the record to `target`, which must have space for `bytes` bytes at `at`.
   * @returns the end of the record
   */
  put(target: Buffer, at: number, physicalOffset: number): number {
    const { body, bodyAt, bodyEnd, bornHost, storeHost, topic, frontAt, frontEnd } = this
    const view = this.#target.of(target)
    this.#body.of(body)
    this.#properties.of(this.properties)
    const v2 = topic.length > TOPIC_BYTES_MAX_V1
    const sysFlag = this.sysFlag | (bornHost.length > 8 ? 0x10 : 0) | (storeHost.length > 8 ? 0x20 : 0)
    view.setInt32(at + 4, v2 ? RecordMagic.V2 : RecordMagic.V1)
    view.setInt32(at + 12, this.queueId)
    view.setInt32(at + 16, this.flag)
    setInt64(view, at + 20, this.queueOffset)
    setInt64(view, at + 28, physicalOffset)
    view.setInt32(at + 36, sysFlag)
    setInt64(view, at + 40, this.bornTimestampMs)
    let to = setBytes(view, at + 48, bornHost)
    setInt64(view, to, this.storeTimestampMs)
    to = setBytes(view, to + 8, storeHost)
    view.setInt32(to, this.reconsumeTimes)
    setInt64(view, to + 4, this.preparedTransactionOffset)
    view.setInt32(to + 12, bodyEnd - bodyAt)
    to += 16
    view.setInt32(at + 8, copyWithCrc(this.#target, to, this.#body, bodyAt, bodyEnd) & 0x7fff_ffff)
    to += bodyEnd - bodyAt
    if (v2) view.setUint8(to++, topic.length >>> 8)
    view.setUint8(to++, topic.length)
    to = setBytes(view, to, topic)
    const crcBytes = this.hasCrc ? this.#crcBytes() : 0
    view.setInt16(to, this.#propertiesBytes() + crcBytes)
    to += 2
    if (frontEnd > frontAt) {
      this.#front.of(this.front)
      to = copyBytes(this.#target, to, this.#front, frontAt, frontEnd)
    }
    to = copyBytes(this.#target, to, this.#properties, this.propertiesAt, this.propertiesEnd)
    view.setInt32(at, to + crcBytes - at)
    return crcBytes > 0 ? putCrc(target, at, to, crcBytes) : to
  }

  /** Size of the CRC property, including a separator before it if the properties do not end with one. */
  #crcBytes(): number {
    const { properties, propertiesAt, propertiesEnd } = this
    const isOpen = propertiesEnd > propertiesAt && properties[propertiesEnd - 1] !== SEPARATOR
    const bytes = CRC_PROPERTY_BYTES + (isOpen ? 1 : 0)
    return this.#propertiesBytes() + bytes > PROPERTIES_BYTES_MAX ? 0 : bytes
  }

  #batchCount(): number {
    if ((this.sysFlag & MessageSysFlag.INNER_BATCH) === 0) return 0
    const inFront = batchCountIn(this.front, this.frontAt, this.frontEnd)
    return inFront ?? batchCountIn(this.properties, this.propertiesAt, this.propertiesEnd) ?? 0
  }

  #propertiesBytes(): number {
    return this.frontEnd - this.frontAt + this.propertiesEnd - this.propertiesAt
  }
}

/** Sets the offsets and the store time of a record that was encoded before they were known. */
export function setRecordPosition(
  view: DataView,
  at: number,
  queueOffset: number,
  physicalOffset: number,
  storeTimestampMs: number,
): void {
  setInt64(view, at + 20, queueOffset)
  setInt64(view, at + 28, physicalOffset)
  setInt64(view, at + (view.getInt32(at + 36) & 0x10 ? 68 : 56), storeTimestampMs)
}

/** Calculates the CRC property of a changed record again, if it has one. */
export function renewCrc(record: Buffer, at: number, end: number): void {
  const crcAt = crcPropertyAt(record, at, end)
  if (crcAt < end) putCrc(record, at, crcAt, CRC_PROPERTY_BYTES)
}

/** Returns the position of the CRC property at the end of the properties; `end` if there is none. */
export function crcPropertyAt(properties: Buffer, at: number, end: number): number {
  const crcAt = end - CRC_PROPERTY_BYTES
  // Check the first byte before calling the slow `compare`, because most messages have no CRC property.
  const mayHaveCrc = crcAt >= at && properties[crcAt] === CRC_PROPERTY[0]
  const hasCrc = mayHaveCrc && CRC_PROPERTY.compare(properties, crcAt, crcAt + CRC_PROPERTY.length) === 0
  return hasCrc ? crcAt : end
}

/**
 * Appends the CRC property to the record that begins at `from`: ten digits, the least significant
 * first (docs/protocol/storage.md#properties).
 * @returns the end of the record
 */
function putCrc(target: Buffer, from: number, at: number, crcBytes: number): number {
  let to = at
  if (crcBytes > CRC_PROPERTY_BYTES) target[to++] = SEPARATOR
  let rest = bodyCrc(target, from, to)
  target.set(CRC_PROPERTY, to)
  to += CRC_PROPERTY.length
  for (let i = 0; i < CRC_DIGITS; i++) {
    target[to++] = DIGIT_0 + (rest % 10)
    rest = Math.floor(rest / 10)
  }
  target[to++] = SEPARATOR
  return to
}

/**
 * Copies a short buffer.
 * @returns the end of the written range
 */
function setBytes(view: DataView, at: number, bytes: Buffer): number {
  const count = bytes.length
  let done = 0
  for (; done + 4 <= count; done += 4) view.setInt32(at + done, int32At(bytes, done))
  for (; done < count; done++) view.setUint8(at + done, bytes[done] as number)
  return at + count
}
