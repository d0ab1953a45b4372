import { PRODUCER_MARK } from '../../../protocol/message/producer-mark.ts'
import { PropertyScan } from '../../../protocol/message/property-scan.ts'
import { renewCrc } from '../../../protocol/message/record-draft.ts'
import type { RecordScan } from '../../../protocol/message/record-scan.ts'

const properties = new PropertyScan()

/** Returns a record without its producer mark property, because its transaction's marker is not carried along. */
export function withoutProducerMark(record: RecordScan): Buffer {
  const { at, buffer, propertiesAt, propertiesEnd } = record
  properties.read(buffer, propertiesAt, propertiesEnd)
  const index = properties.find(PRODUCER_MARK)
  if (index < 0) return buffer.subarray(at, propertiesEnd)
  const rest = buffer.subarray(Math.min(properties.valueEnd(index) + 1, propertiesEnd), propertiesEnd)
  const bytes = Buffer.concat([buffer.subarray(at, properties.pairAt(index)), rest])
  bytes.writeInt32BE(bytes.length, 0)
  bytes.writeUInt16BE(bytes.length - (propertiesAt - at), record.topicEnd - at)
  renewCrc(bytes, 0, bytes.length)
  return bytes
}
