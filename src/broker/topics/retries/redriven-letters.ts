import { GIVEN_CAUSE } from '../../../protocol/message/dead-letter-reason.ts'
import { COPIED_FROM } from '../../../protocol/message/message-copy.ts'
import { PropertyName } from '../../../protocol/message/message-properties.ts'
import type { IncomingMessage } from '../message/incoming-message.ts'
import type { StoredProperties } from '../message/stored-properties.ts'

/**
 * Whether this message to a retry topic comes from `dlq redrive`. If a client sends such a message back, it has a delay
 * or a retry count, and so does not match.
 */
export function isRedriven({ reconsumeTimes, topic }: IncomingMessage, { scan }: StoredProperties): boolean {
  if (!topic?.isRetry || reconsumeTimes !== 0) return false
  return scan.find(COPIED_FROM) >= 0 && scan.find(PropertyName.DELAY) < 0
}

/** Whether this message to a dead-letter topic comes from `store restore`. It then keeps its dead-letter cause. */
export function isRestored({ reconsumeTimes }: IncomingMessage, { scan }: StoredProperties): boolean {
  return reconsumeTimes === 0 && scan.find(COPIED_FROM) >= 0 && scan.find(GIVEN_CAUSE) < 0
}
