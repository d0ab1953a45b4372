import { DEDUP_KEY, PropertyName } from '../../../protocol/message/message-properties.ts'
import { PropertyScan } from '../../../protocol/message/property-scan.ts'
import type { RecordScan } from '../../../protocol/message/record-scan.ts'
import { MessageSysFlag } from '../../../protocol/message/sys-flag.ts'
import { isDlqTopic, isRetryTopic, isSystemTopic } from '../../../protocol/model/names.ts'

const properties = new PropertyScan()

/**
 * Returns a deduplication key qualified by its topic, and by the producer group if the message names it (PGROUP).
 * @returns undefined without a key, and in retry and dead-letter topics, where each copy repeats the original's key
 */
export function dedupScope(topic: string, scan: PropertyScan): string | undefined {
  const index = scan.find(DEDUP_KEY)
  if (index < 0 || isRetryTopic(topic) || isDlqTopic(topic)) return undefined
  return `${topic}\u0000${scan.optionalText(PropertyName.PGROUP) ?? ''}\u0000${scan.text(index)}`
}

/** Returns a stored message's deduplication key with its topic. Undefined without one, or for a broker's copy. */
export function dedupScopeOf(record: RecordScan): string | undefined {
  const isCommitted = (record.sysFlag & MessageSysFlag.TRANSACTION_MASK) === MessageSysFlag.TRANSACTION_COMMIT
  if (isCommitted || record.preparedTransactionOffset > 0) return undefined
  properties.read(record.buffer, record.propertiesAt, record.propertiesEnd)
  const { topic } = record
  // Delayed and half messages are stored in a system topic, and name their destination in a property.
  const sentTo = isSystemTopic(topic) ? properties.optionalText(PropertyName.REAL_TOPIC) : topic
  return dedupScope(sentTo ?? topic, properties)
}

/** Hashes a qualified deduplication key to at most 53 bits. Only this number is kept in memory. */
export function dedupHash(scope: string): number {
  let high = 0x811c9dc5
  let low = 0x01000193
  for (let i = 0; i < scope.length; i++) {
    const unit = scope.charCodeAt(i)
    high = Math.imul(high ^ unit, 0x01000193)
    low = Math.imul(low ^ unit, 0x5bd1e995)
    low ^= low >>> 15
  }
  return (high >>> 0) * 0x20_0000 + (low >>> 11)
}
