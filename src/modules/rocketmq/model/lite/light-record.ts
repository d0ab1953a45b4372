import { PROPERTY_SEPARATOR, PropertyName } from '../../../../protocol/message/message-properties.ts'
import { PROPERTIES_BYTES_MAX } from '../../../../protocol/message/record-draft.ts'
import type { RecordScan } from '../../../../protocol/message/record-scan.ts'

const [QUEUE_ID_AT, QUEUE_OFFSET_AT] = [12, 20]

/**
 * Copies a record for consumers of a lite topic or LMQ, and adds the two properties from which RocketMQ's clients read
 * its offset there. They follow the stored properties, because the last value of a name wins.
 */
export function copyForLightQueue(record: RecordScan, name: string, offset: number): Buffer {
  const { at, buffer, propertiesAt, propertiesEnd } = record
  const isOpen = buffer[propertiesEnd - 1] !== PROPERTY_SEPARATOR.charCodeAt(0)
  const pairs = `${PropertyName.INNER_MULTI_DISPATCH}\u0001${name}\u0002${PropertyName.INNER_MULTI_QUEUE_OFFSET}\u0001${offset}\u0002`
  const added = Buffer.from(isOpen ? PROPERTY_SEPARATOR + pairs : pairs)
  const stored = buffer.subarray(at, propertiesEnd)
  const fits = propertiesEnd - propertiesAt + added.length <= PROPERTIES_BYTES_MAX
  const copy = Buffer.concat(fits ? [stored, added] : [stored])
  copy.writeInt32BE(copy.length, 0)
  copy.writeInt32BE(0, QUEUE_ID_AT)
  copy.writeBigInt64BE(BigInt(offset), QUEUE_OFFSET_AT)
  copy.writeInt16BE(copy.length - (propertiesAt - at), propertiesAt - at - 2)
  return copy
}
