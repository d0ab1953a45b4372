import { PropertyName } from '../../../protocol/message/message-properties.ts'
import type { PropertyScan } from '../../../protocol/message/property-scan.ts'

/**
 * Type of a message in metrics. A message is stored a second time when its transaction is `committed`, and
 * when its timer is `due`. RocketMQ's metrics do not count that.
 */
export type MessageType = 'normal' | 'transaction' | 'fifo' | 'delay' | 'committed' | 'due'

const DELAYS = [
  PropertyName.DELAY,
  PropertyName.TIMER_DELIVER_MS,
  PropertyName.TIMER_DELAY_SEC,
  PropertyName.TIMER_DELAY_MS,
]

/** Follows RocketMQ's BrokerMetricsManager.getMessageType. */
export function messageTypeOf(scan: PropertyScan): MessageType {
  const mark = scan.find(PropertyName.TRAN_MSG)
  if (mark >= 0 && scan.isWord(mark, 'true')) return 'transaction'
  if (scan.find(PropertyName.SHARDING_KEY) >= 0) return 'fifo'
  for (const name of DELAYS) if (scan.find(name) >= 0) return 'delay'
  return 'normal'
}
