import { GIVEN_CAUSE } from '../../../protocol/message/dead-letter-reason.ts'
import { COPIED_FROM } from '../../../protocol/message/message-copy.ts'
import { PropertyName } from '../../../protocol/message/message-properties.ts'
import type { IncomingMessage } from '../message/incoming-message.ts'
import type { StoredProperties } from '../message/stored-properties.ts'

/**
 * Whether `dlq redrive` sends this message to a retry topic. If such a copy fails again, a client may send it
 * there too, but with a delay or a number of retries.
 */
export function isRedriven({ reconsumeTimes, topic }: IncomingMessage, { scan }: StoredProperties): boolean {
  if (!topic?.isRetry || reconsumeTimes !== 0) return false
  return scan.find(COPIED_FROM) >= 0 && scan.find(PropertyName.DELAY) < 0
}

/** Whether `store restore` sends this message to a dead-letter topic. It then keeps its cause. */
export function isRestored({ reconsumeTimes }: IncomingMessage, { scan }: StoredProperties): boolean {
  return reconsumeTimes === 0 && scan.find(COPIED_FROM) >= 0 && scan.find(GIVEN_CAUSE) < 0
}
