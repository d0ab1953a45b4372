import { byteAt, int32At, int64At, uint16At } from '../bytes/big-endian.ts'
import { bodyCrc } from '../bytes/crc32.ts'
import { DecodedTextCache } from '../bytes/repeated-text.ts'
import { batchCountIn } from './batch-count.ts'
import { CRC_PROPERTY, crcPropertyAt, RECORD_BYTES_MIN, RecordMagic } from './record-draft.ts'
import { MessageSysFlag } from './sys-flag.ts'

/**
 * Result of reading a position in the commit log. `message`: a valid message. `blank`: the end of a
 * file. `empty`: zeros. `cut`: a message that continues after the given range. `bad`: invalid data.
 */
export type RecordKind = 'message' | 'blank' | 'empty' | 'cut' | 'bad'

/** Maximum size of a valid record: the largest configurable body plus all other fields. */
export const RECORD_BYTES_MAX = 512 * 1024 * 1024

const CRC_DIGITS = 10

/**
 * Checks a commit log record and stores the positions of its parts. One instance is reused. Checks the whole record,
 * not only its body: magic code, all lengths, physical offset, topic, properties, the CRC of the body and the CRC
 * property if there is one.
 */
export class RecordScan {
  buffer: Buffer = Buffer.alloc(0)
  /** Why the last `read` returned 'bad' or 'cut'. */
  reason = ''
  /** Whether everything except the checksums is valid. The position and size of a 'bad' record can then be trusted. */
  hasValidLayout = false
  at = 0
  /**
   * Size of the record. For a blank record: bytes up to the end of the file. For an incomplete one:
   * the size in its header.
   */
  bytes = 0
  queueId = 0
  flag = 0
  queueOffset = 0
  /** Whether the body is a batch of messages (docs/protocol/storage.md#batches). */
  isBatch = false
  /** Number of queue offsets that the record covers, from `queueOffset` on. */
  count = 1
  physicalOffset = 0
  sysFlag = 0
  bornTimestampMs = 0
  bornHostAt = 0
  storeTimestampMs = 0
  storeHostAt = 0
  reconsumeTimes = 0
  preparedTransactionOffset = 0
  bodyAt = 0
  bodyEnd = 0
  topicAt = 0
  topicEnd = 0
  propertiesAt = 0
  propertiesEnd = 0
  readonly #texts = new DecodedTextCache()

  get topic(): string {
    return this.#texts.at(0, this.buffer, this.topicAt, this.topicEnd)
  }

  /**
   * Reads and checks the record at `at`, which must end at or before `end`. `physicalOffset` is its
   * offset in the commit log.
   */
  read(buffer: Buffer, at: number, end: number, physicalOffset: number): RecordKind {
    this.buffer = buffer
    this.at = at
    this.bytes = 0
    this.hasValidLayout = false
    if (end - at < 8)
      return end > at && !isZero(buffer, at, end) ? this.#reportInvalid('fewer than 8 bytes') : 'cut'
    const bytes = int32At(buffer, at)
    const magic = int32At(buffer, at + 4)
    if (bytes === 0 && magic === 0) return 'empty'
    this.bytes = bytes
    if (magic === RecordMagic.BLANK)
      return bytes >= 8 ? 'blank' : this.#reportInvalid(`invalid blank record of ${bytes} bytes`)
    if (magic !== RecordMagic.V1 && magic !== RecordMagic.V2)
      return this.#reportInvalid(`magic ${magic.toString(16)}`)
    if (bytes < RECORD_BYTES_MIN || bytes > RECORD_BYTES_MAX)
      return this.#reportInvalid(`invalid record size ${bytes}`)
    return end - at < bytes
      ? this.#reportIncomplete()
      : this.#readMessage(magic === RecordMagic.V2, physicalOffset)
  }

  /** Finds the positions of a record's fields without checking it. The record must be known to be valid. */
  readChecked(buffer: Buffer, at: number): void {
    this.buffer = buffer
    this.at = at
    this.bytes = int32At(buffer, at)
    this.hasValidLayout = this.#readFixed(int32At(buffer, at + 4) === RecordMagic.V2)
  }

  #readMessage(v2: boolean, physicalOffset: number): RecordKind {
    return this.#readFixed(v2) && this.#check(physicalOffset) ? 'message' : 'bad'
  }

  /** Finds the positions of the record's fields. Returns false if a length field exceeds the record. */
  #readFixed(v2: boolean): boolean {
    const { buffer, at } = this
    const recordEnd = at + this.bytes
    this.queueId = int32At(buffer, at + 12)
    this.flag = int32At(buffer, at + 16)
    this.queueOffset = int64At(buffer, at + 20)
    this.physicalOffset = int64At(buffer, at + 28)
    this.sysFlag = int32At(buffer, at + 36)
    this.bornTimestampMs = int64At(buffer, at + 40)
    this.bornHostAt = at + 48
    let next = at + 48 + ((this.sysFlag & 0x10) !== 0 ? 20 : 8)
    this.storeTimestampMs = int64At(buffer, next)
    this.storeHostAt = next + 8
    next = this.storeHostAt + ((this.sysFlag & 0x20) !== 0 ? 20 : 8)
    this.reconsumeTimes = int32At(buffer, next)
    this.preparedTransactionOffset = int64At(buffer, next + 4)
    const bodyBytes = int32At(buffer, next + 12)
    this.bodyAt = next + 16
    this.bodyEnd = this.bodyAt + bodyBytes
    if (bodyBytes < 0 || this.bodyEnd + 4 > recordEnd) return this.#fail(`invalid body length ${bodyBytes}`)
    this.topicAt = this.bodyEnd + (v2 ? 2 : 1)
    this.topicEnd = this.topicAt + (v2 ? uint16At(buffer, this.bodyEnd) : byteAt(buffer, this.bodyEnd))
    this.propertiesAt = this.topicEnd + 2
    if (this.propertiesAt > recordEnd) return this.#fail('the topic exceeds the record')
    this.propertiesEnd = this.propertiesAt + uint16At(buffer, this.topicEnd)
    if (this.propertiesEnd !== recordEnd) return this.#fail('the lengths do not match the record size')
    const hasFlag = (this.sysFlag & MessageSysFlag.INNER_BATCH) !== 0
    const count = hasFlag ? (batchCountIn(buffer, this.propertiesAt, recordEnd) ?? 0) : 0
    this.isBatch = count > 0
    this.count = count || 1
    return true
  }

  #check(physicalOffset: number): boolean {
    const { buffer, at } = this
    if (this.physicalOffset !== physicalOffset)
      return this.#fail(`wrong physical offset ${this.physicalOffset}`)
    if (this.queueOffset < 0 || this.queueId < 0)
      return this.#fail(`invalid queue id ${this.queueId} or queue offset ${this.queueOffset}`)
    if (!isTopic(buffer, this.topicAt, this.topicEnd))
      return this.#fail('the topic contains invalid characters')
    if (!canBeProperties(buffer, this.propertiesAt, this.propertiesEnd))
      return this.#fail('the properties are invalid')
    this.hasValidLayout = true
    const crc = bodyCrc(buffer, this.bodyAt, this.bodyEnd)
    // An empty body has the CRC 0 by definition. For any other body, no CRC value is exempt from the check.
    if (this.bodyEnd > this.bodyAt && crc !== int32At(buffer, at + 8))
      return this.#fail('the body does not match its CRC')
    return this.#checkCrcProperty()
  }

  /** Checks the property `__CRC32#`, which covers everything before it: ten digits, the least significant first. */
  #checkCrcProperty(): boolean {
    const { buffer } = this
    const at = crcPropertyAt(buffer, this.propertiesAt, this.propertiesEnd)
    if (at === this.propertiesEnd) return true
    let expected = 0
    for (let i = CRC_DIGITS - 1; i >= 0; i--)
      expected = expected * 10 + byteAt(buffer, at + CRC_PROPERTY.length + i) - 48
    return bodyCrc(buffer, this.at, at) === expected || this.#fail('CRC property')
  }

  #fail(reason: string): boolean {
    this.reason = reason
    return false
  }

  #reportIncomplete(): RecordKind {
    this.reason = 'the record is incomplete'
    return 'cut'
  }

  #reportInvalid(reason: string): RecordKind {
    this.reason = reason
    return 'bad'
  }
}

/** Returns the commit log offset that is stored in a record. */
export function storedLogOffsetOf(record: Buffer): number {
  return int64At(record, 28)
}

function isZero(buffer: Buffer, at: number, end: number): boolean {
  for (let i = at; i < end; i++) if (buffer[i] !== 0) return false
  return true
}

/**
 * Whether the bytes can be a topic name: not empty, and only visible characters. Less strict than the rules for
 * clients, because system topic names contain cluster and broker names.
 */
function isTopic(buffer: Buffer, at: number, end: number): boolean {
  for (let i = at; i < end; i++) if (byteAt(buffer, i) <= 32 || byteAt(buffer, i) === 127) return false
  return end > at
}

/**
 * Whether the bytes can be properties: empty, or with at least one name-value separator. The check is lenient, because
 * invalid properties from clients are stored unchanged.
 */
function canBeProperties(buffer: Buffer, at: number, end: number): boolean {
  for (let i = at; i < end; i++) if (byteAt(buffer, i) === 1) return true
  return end === at
}

/** Iterates over consecutive records that are known to be valid. */
export function* recordsIn(records: Buffer, record = new RecordScan()): Generator<RecordScan, void, void> {
  for (let at = 0; at < records.length; at += record.bytes) {
    record.readChecked(records, at)
    yield record
  }
}
