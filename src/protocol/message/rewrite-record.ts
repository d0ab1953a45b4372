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
  draft.hasCrc = propertiesEnd < record.propertiesEnd
  const isOpenEnded = property !== '' && propertiesEnd > propertiesAt && buffer[propertiesEnd - 1] !== 2
  draft.properties = Buffer.concat([
    buffer.subarray(propertiesAt, propertiesEnd),
    Buffer.from(isOpenEnded ? `\u0002${property}` : property),
  ])
  draft.propertiesEnd = draft.properties.length
  draft.topic = topic
  draft.queueId = queueId
  draft.flag = record.flag
  draft.queueOffset = record.queueOffset
  draft.sysFlag = record.sysFlag & ~HOST_BITS
  draft.bornTimestampMs = record.bornTimestampMs
  draft.bornHost = hostOf(buffer, record.bornHostAt, record.sysFlag & MessageSysFlag.BORN_HOST_V6)
  draft.storeTimestampMs = record.storeTimestampMs
  draft.storeHost = hostOf(buffer, record.storeHostAt, record.sysFlag & MessageSysFlag.STORE_HOST_V6)
  draft.reconsumeTimes = record.reconsumeTimes
  draft.preparedTransactionOffset = record.preparedTransactionOffset
  draft.body = buffer
  draft.bodyAt = record.bodyAt
  draft.bodyEnd = record.bodyEnd
  const rewritten = Buffer.allocUnsafe(draft.bytes)
  draft.put(rewritten, 0, record.physicalOffset)
  return rewritten
}

function hostOf(buffer: Buffer, at: number, ipv6: number): Buffer {
  return buffer.subarray(at, at + (ipv6 === 0 ? 8 : 20))
}
