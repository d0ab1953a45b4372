import { crcPropertyAt, RecordDraft } from './record-draft.ts'
import type { RecordScan } from './record-scan.ts'
import { MessageSysFlag } from './sys-flag.ts'

const HOST_BITS = MessageSysFlag.BORN_HOST_V6 | MessageSysFlag.STORE_HOST_V6
const draft = new RecordDraft()

/**
 * Returns a copy of a record with another topic and one more property, to be sent to a client.
 * Offsets stay the same, and a CRC of the whole record is recalculated.
 * @param record must have been scanned immediately before
 * @param property name and value in the format of properties
 */
export function rewriteRecord(
  record: RecordScan,
  topic: Buffer,
  property: string,
  queueId = record.queueId,
): Buffer {
  const { buffer, propertiesAt } = record
  const propertiesEnd = crcPropertyAt(buffer, propertiesAt, record.propertiesEnd)
  copyHeaderToDraft(draft, record)
  const isOpenEnded = property !== '' && propertiesEnd > propertiesAt && buffer[propertiesEnd - 1] !== 2
  draft.properties = Buffer.concat([
    buffer.subarray(propertiesAt, propertiesEnd),
    Buffer.from(isOpenEnded ? `\u0002${property}` : property),
  ])
  draft.propertiesEnd = draft.properties.length
  draft.topic = topic
  draft.queueId = queueId
  draft.body = buffer
  draft.bodyAt = record.bodyAt
  draft.bodyEnd = record.bodyEnd
  return encodeDraft(record)
}

/** Returns a copy of a record with another body. */
export function recordWithBody(record: RecordScan, body: Buffer): Buffer {
  const { buffer, propertiesAt, propertiesEnd } = record
  copyHeaderToDraft(draft, record)
  draft.topic = buffer.subarray(record.topicAt, record.topicEnd)
  draft.properties = buffer.subarray(propertiesAt, crcPropertyAt(buffer, propertiesAt, propertiesEnd))
  draft.propertiesEnd = draft.properties.length
  draft.body = body
  draft.bodyAt = 0
  draft.bodyEnd = body.length
  return encodeDraft(record)
}

/** Copies all fields of a record but body, topic and properties to a draft. The hosts are views of the record. */
export function copyHeaderToDraft(target: RecordDraft, record: RecordScan): void {
  const { buffer, propertiesAt, propertiesEnd } = record
  target.hasCrc = crcPropertyAt(buffer, propertiesAt, propertiesEnd) < propertiesEnd
  target.queueId = record.queueId
  target.flag = record.flag
  target.queueOffset = record.queueOffset
  target.sysFlag = record.sysFlag & ~HOST_BITS
  target.bornTimestampMs = record.bornTimestampMs
  target.bornHost = hostOf(buffer, record.bornHostAt, record.sysFlag & MessageSysFlag.BORN_HOST_V6)
  target.storeTimestampMs = record.storeTimestampMs
  target.storeHost = hostOf(buffer, record.storeHostAt, record.sysFlag & MessageSysFlag.STORE_HOST_V6)
  target.reconsumeTimes = record.reconsumeTimes
  target.preparedTransactionOffset = record.preparedTransactionOffset
}

function encodeDraft(record: RecordScan): Buffer {
  const rewritten = Buffer.allocUnsafe(draft.bytes)
  draft.put(rewritten, 0, record.physicalOffset)
  return rewritten
}

function hostOf(buffer: Buffer, at: number, ipv6: number): Buffer {
  return buffer.subarray(at, at + (ipv6 === 0 ? 8 : 20))
}
