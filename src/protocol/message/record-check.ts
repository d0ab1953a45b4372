import { viewOf } from '../bytes/byte-view.ts'
import { bodyCrc } from '../bytes/crc32.ts'
import { batchCountIn } from './batch-count.ts'
import { CRC_PROPERTY, CRC_PROPERTY_BYTES, RECORD_BYTES_MIN, RecordMagic } from './record-draft.ts'
import { MessageSysFlag } from './sys-flag.ts'

/** Position of the body in a record with IPv4 hosts, and additional bytes of an IPv6 host. */
const BODY_AT = 88
const HOST_V6_BYTES = 12

const TWO_POW_32 = 4_294_967_296
const CRC_PROPERTY_HEAD = CRC_PROPERTY.readInt32BE(0)

/**
 * Checks whether a record is undamaged and the expected one. Much faster than `RecordScan`, because
 * it stores no positions. Returns false for valid records in rare formats, so `RecordScan` must
 * then decide.
 */
export class RecordCheck {
  /** Whether to skip the body CRC, because another checksum has shown that the bodies are intact. */
  skipsBodies = false
  /** After a successful check: the number of messages if the record is a batch, and 0 if not. */
  batchCount = 0
  /** A read of one queue changes between many blocks of the cache. Creating a view costs more than a check. */
  readonly #views = new WeakMap<Buffer, DataView>()
  #buffer: Buffer = Buffer.alloc(0)
  #view = viewOf(this.#buffer)
  #topic = viewOf(Buffer.alloc(0))
  #topicBytes = 0

  /** Sets the topic that the following records must have. */
  setTopic(topic: Buffer): void {
    this.#topic = viewOf(topic)
    this.#topicBytes = topic.length
  }

  /** Whether the record at `at` has the expected size, log offset and queue offset, and an intact body. */
  isWhole(
    buffer: Buffer,
    at: number,
    bytes: number,
    physicalOffset: number,
    queueId: number,
    queueOffset: number,
  ): boolean {
    if (bytes < RECORD_BYTES_MIN || at + bytes > buffer.length) return false
    if (buffer !== this.#buffer) this.#useBuffer(buffer)
    const view = this.#view
    return (
      view.getInt32(at) === bytes &&
      view.getInt32(at + 4) === RecordMagic.V1 &&
      view.getInt32(at + 12) === queueId &&
      view.getInt32(at + 20) * TWO_POW_32 + view.getUint32(at + 24) === queueOffset &&
      view.getInt32(at + 28) * TWO_POW_32 + view.getUint32(at + 32) === physicalOffset &&
      this.#isRestIntact(view, at, at + bytes)
    )
  }

  #useBuffer(buffer: Buffer): void {
    const known = this.#views.get(buffer)
    this.#buffer = buffer
    this.#view = known ?? viewOf(buffer)
    if (!known) this.#views.set(buffer, this.#view)
  }

  #isRestIntact(view: DataView, at: number, end: number): boolean {
    const sysFlag = view.getInt32(at + 36)
    const bornHostBytes = (sysFlag & MessageSysFlag.BORN_HOST_V6) === 0 ? 0 : HOST_V6_BYTES
    const storeHostBytes = (sysFlag & MessageSysFlag.STORE_HOST_V6) === 0 ? 0 : HOST_V6_BYTES
    const bodyAt = at + BODY_AT + bornHostBytes + storeHostBytes
    if (bodyAt + 3 > end) return false
    const bodyBytes = view.getInt32(bodyAt - 4)
    const bodyEnd = bodyAt + bodyBytes
    if (bodyBytes < 0 || bodyEnd + 3 > end) return false
    const topicEnd = bodyEnd + 1 + view.getUint8(bodyEnd)
    if (topicEnd + 2 > end || topicEnd + 2 + view.getUint16(topicEnd) !== end) return false
    // Properties that end with a zero byte mean that the disk has lost their end.
    if (topicEnd + 2 < end && view.getUint8(end - 1) === 0) return false
    if (!this.#isTopicAt(view, bodyEnd + 1, topicEnd) || hasCrcProperty(view, topicEnd, end)) return false
    const hasFlag = (sysFlag & MessageSysFlag.INNER_BATCH) !== 0
    this.batchCount = hasFlag ? (batchCountIn(this.#buffer, topicEnd + 2, end) ?? 0) : 0
    return (
      this.skipsBodies || bodyBytes === 0 || bodyCrc(this.#buffer, bodyAt, bodyEnd) === view.getInt32(at + 8)
    )
  }

  #isTopicAt(view: DataView, at: number, end: number): boolean {
    const topic = this.#topic
    const bytes = this.#topicBytes
    if (end - at !== bytes) return false
    let index = 0
    for (; index + 4 <= bytes; index += 4)
      if (view.getInt32(at + index, true) !== topic.getInt32(index, true)) return false
    for (; index < bytes; index++) if (view.getUint8(at + index) !== topic.getUint8(index)) return false
    return true
  }
}

/** Whether the properties seem to end with the whole-record CRC property, judging by its first bytes. */
function hasCrcProperty(view: DataView, from: number, end: number): boolean {
  const at = end - CRC_PROPERTY_BYTES
  return at >= from && view.getInt32(at) === CRC_PROPERTY_HEAD
}
