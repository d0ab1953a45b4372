import { MqError } from '../../base/errors.ts'
import { int32At, int64At } from '../bytes/big-endian.ts'
import {
  HOST_BYTES_V4,
  HOST_BYTES_V6,
  type HostAddress,
  ipBytesOf,
  ipV4TextAt,
  ipV6TextAt,
} from '../bytes/host-address.ts'
import { parseProperties } from './message-properties.ts'
import { crcPropertyAt, PROPERTIES_BYTES_MAX, RecordDraft } from './record-draft.ts'
import { RecordScan } from './record-scan.ts'
import { ResponseRecordCursor } from './response-record-cursor.ts'
import { MessageSysFlag } from './sys-flag.ts'

/** Fields of a message in the commit log, except those that can be derived from the others. */
export interface MessageRecord {
  readonly topic: string
  readonly queueId: number
  /** Index of the message in its queue. */
  readonly queueOffset: number
  /** Position in the commit log of the broker at `storeHost`. */
  readonly commitLogOffset: number
  /** `MessageSysFlag`. The encoder sets the bits for IPv6 hosts. */
  readonly sysFlag: number
  /** An application-defined flag, set by the sender. The broker does not use it. */
  readonly flag: number
  /** Clock of the sender in ms since 1970, stored unchecked. Values above 2^53 are rounded. */
  readonly bornTimestamp: number
  readonly bornHost: HostAddress
  /** Clock of the broker in ms since 1970. */
  readonly storeTimestamp: number
  readonly storeHost: HostAddress
  readonly reconsumeTimes: number
  readonly preparedTransactionOffset: number
  /** The body as stored, possibly compressed. In a decoded message, this is a view of the source buffer. */
  readonly body: Buffer
  /** The properties as stored, including duplicates. */
  readonly propertiesBytes: Buffer
}

/** A message in the response to a pull. */
export interface MessageExt extends MessageRecord {
  /** Parsed from `propertiesBytes`. */
  readonly properties: ReadonlyMap<string, string>
  /** CRC of the stored body. */
  readonly bodyCrc: number
  /** Size of the whole record. */
  readonly storeSizeBytes: number
}

const scan = new RecordScan()

/**
 * Decodes the messages of a pull response: consecutive commit log records (see `RecordDraft` for
 * the format).
 * @param onDamaged skips damaged messages, and is called with the reason
 * @throws MqError badRecord if a message is damaged or incomplete and `onDamaged` is not set
 */
export function decodeMessages(source: Buffer, onDamaged?: (reason: string) => void): MessageExt[] {
  const messages: MessageExt[] = []
  if (onDamaged) {
    const run = new ResponseRecordCursor(source)
    while (run.next()) messages.push(decodeMessage(source, run.record.at))
    if (run.damagedCount > 0) onDamaged(run.reason)
    return messages
  }
  for (let at = 0; at < source.length; ) {
    const message = decodeMessage(source, at)
    messages.push(message)
    at += message.storeSizeBytes
  }
  return messages
}

/**
 * Decodes the record at `at`. Data after its end is ignored.
 * @throws MqError badRecord if there is no complete and undamaged message
 */
export function decodeMessage(source: Buffer, at = 0): MessageExt {
  const offset = source.length - at >= 36 ? int64At(source, at + 28) : 0
  const kind = scan.read(source, at, source.length, offset)
  if (kind !== 'message') {
    throw new MqError('badRecord', `invalid message at byte ${at}: ${kind === 'bad' ? scan.reason : kind}`)
  }
  const { queueOffset, physicalOffset, storeTimestampMs, preparedTransactionOffset, sysFlag } = scan
  for (const value of [queueOffset, physicalOffset, storeTimestampMs, preparedTransactionOffset]) {
    if (!Number.isSafeInteger(value))
      throw new MqError('badRecord', `invalid message at byte ${at}: ${value} is above 2^53`)
  }
  const { propertiesAt, propertiesEnd } = scan
  return {
    topic: scan.topic,
    queueId: scan.queueId,
    queueOffset,
    commitLogOffset: physicalOffset,
    sysFlag,
    flag: scan.flag,
    bornTimestamp: scan.bornTimestampMs,
    bornHost: hostAt(source, scan.bornHostAt, (sysFlag & MessageSysFlag.BORN_HOST_V6) !== 0),
    storeTimestamp: storeTimestampMs,
    storeHost: hostAt(source, scan.storeHostAt, (sysFlag & MessageSysFlag.STORE_HOST_V6) !== 0),
    reconsumeTimes: scan.reconsumeTimes,
    preparedTransactionOffset,
    body: source.subarray(scan.bodyAt, scan.bodyEnd),
    propertiesBytes: source.subarray(propertiesAt, propertiesEnd),
    properties: parseProperties(source.toString('utf8', propertiesAt, propertiesEnd)),
    bodyCrc: int32At(source, at + 8),
    storeSizeBytes: scan.bytes,
  }
}

/**
 * Encodes a message as a commit log record. A topic of more than 127 bytes requires a V2 record. If
 * the properties end with the CRC of a record, as in a decoded message, it is recalculated.
 * @throws MqError messageIllegal if topic or properties are too long
 */
export function encodeMessage(record: MessageRecord): Buffer {
  const draft = new RecordDraft()
  draft.topic = Buffer.from(record.topic)
  if (draft.topic.length > PROPERTIES_BYTES_MAX || record.propertiesBytes.length > PROPERTIES_BYTES_MAX) {
    const lengths = `topic (${draft.topic.length} bytes) or properties (${record.propertiesBytes.length} bytes) are too long`
    throw new MqError('messageIllegal', `${lengths}, the maximum is ${PROPERTIES_BYTES_MAX}`)
  }
  draft.queueId = record.queueId
  draft.queueOffset = record.queueOffset
  draft.sysFlag = record.sysFlag & ~(MessageSysFlag.BORN_HOST_V6 | MessageSysFlag.STORE_HOST_V6)
  draft.flag = record.flag
  draft.bornTimestampMs = record.bornTimestamp
  draft.bornHost = hostBytes(record.bornHost)
  draft.storeTimestampMs = record.storeTimestamp
  draft.storeHost = hostBytes(record.storeHost)
  draft.reconsumeTimes = record.reconsumeTimes
  draft.preparedTransactionOffset = record.preparedTransactionOffset
  draft.body = record.body
  draft.bodyEnd = record.body.length
  draft.properties = record.propertiesBytes
  draft.propertiesEnd = crcPropertyAt(record.propertiesBytes, 0, record.propertiesBytes.length)
  draft.hasCrc = draft.propertiesEnd < record.propertiesBytes.length
  const bytes = Buffer.alloc(draft.bytes)
  draft.put(bytes, 0, record.commitLogOffset)
  return bytes
}

/** Encodes an address as in a record: 4 or 16 bytes of IP address, then the port as int32. */
export function hostBytes(host: HostAddress): Buffer {
  const ip = ipBytesOf(host.ip)
  const bytes = Buffer.alloc(ip.length === 4 ? HOST_BYTES_V4 : HOST_BYTES_V6)
  ip.copy(bytes)
  bytes.writeInt32BE(host.port, ip.length)
  return bytes
}

/** Reads an address of a record. */
export function hostAt(source: Buffer, at: number, isV6: boolean): HostAddress {
  return isV6
    ? { ip: ipV6TextAt(source, at), port: int32At(source, at + 16) }
    : { ip: ipV4TextAt(source, at), port: int32At(source, at + 4) }
}
