import { PropertyScan } from '../../protocol/message/property-scan.ts'
import type { RecordScan } from '../../protocol/message/record-scan.ts'
import { IndexKeys, topicKeyHash } from '../index/index-keys.ts'

const keys = new IndexKeys()
const properties = new PropertyScan()
let lastTopicHash = { topic: '', hash: 0 }

/** Returns the key index hashes of a stored record's messages. The result is valid until the next call. */
export function storedKeysOf(record: RecordScan): IndexKeys {
  const { topic } = record
  if (topic !== lastTopicHash.topic) lastTopicHash = { topic, hash: topicKeyHash(topic) }
  properties.read(record.buffer, record.propertiesAt, record.propertiesEnd)
  keys.collectStored(lastTopicHash.hash, record, properties)
  return keys
}
