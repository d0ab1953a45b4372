import { PropertyName } from '../../../protocol/message/message-properties.ts'
import type { PropertyScan } from '../../../protocol/message/property-scan.ts'

/**
 * A message's type in metrics. A message is stored a second time when its transaction is `committed` or its timer is
 * `due`. RocketMQ's metrics do not count those.
 */
export type MessageType = 'normal' | 'transaction' | 'fifo' | 'delay' | 'committed' | 'due'

const DELAY_PROPERTIES = [
  PropertyName.DELAY,
  PropertyName.TIMER_DELIVER_MS,
  PropertyName.TIMER_DELAY_SEC,
  PropertyName.TIMER_DELAY_MS,
]

/** Returns a message's type for metrics, as RocketMQ's BrokerMetricsManager.getMessageType does. */
export function messageTypeOf(scan: PropertyScan): MessageType {
  const mark = scan.find(PropertyName.TRAN_MSG)
  if (mark >= 0 && scan.isWord(mark, 'true')) return 'transaction'
  if (scan.find(PropertyName.SHARDING_KEY) >= 0) return 'fifo'
  for (const name of DELAY_PROPERTIES) if (scan.find(name) >= 0) return 'delay'
  return 'normal'
}
