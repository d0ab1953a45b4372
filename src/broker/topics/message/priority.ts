import { javaInteger } from '../../../protocol/bytes/java-integer.ts'
import { PRIORITY_PROPERTY } from '../../../protocol/message/message-properties.ts'
import type { MessageType } from '../../tables/counts/message-type.ts'
import type { IncomingMessage } from './incoming-message.ts'
import type { StoredProperties } from './stored-properties.ts'

/**
 * Moves a normal message to the queue of its priority, in any type of topic. Other message types lose their priority.
 * RocketMQ's SendMessageProcessor does the same.
 */
export function applyPriority(
  message: IncomingMessage,
  properties: StoredProperties,
  type: MessageType,
): void {
  const priority = javaInteger(properties.scan.optionalText(PRIORITY_PROPERTY) ?? '')
  if (!(priority >= 0) || !message.topic) return
  if (type === 'normal' && !message.isQueueFixed)
    message.queueId = Math.max(Math.min(priority, message.topic.config.writeQueueNums - 1), 0)
  else properties.set([], [PRIORITY_PROPERTY])
}
