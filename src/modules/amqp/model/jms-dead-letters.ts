import type { Queue } from '../../../broker/queues/model/queue.ts'
import type { QueueMessage } from '../../../broker/queues/model/queue-message.ts'
import type { DeadLetterInfo, DeadLetterReason } from '../../../broker/queues/model/queue-rules.ts'
import { DEAD_LETTER_QUEUE_ARGUMENT, deadLetterQueueOf } from './rules/jms-rules.ts'
import { JMS_ARGUMENT, ORIGINAL_ADDRESS, ORIGINAL_QUEUE } from './types/jms-format.ts'
import { DEFAULT_FORMAT, type HeaderValue } from './types/message-format.ts'
import type { VirtualHost } from './virtual-host.ts'

const PERSISTENT = 2

export const CAUSE_HEADER = 'dlqDeliveryFailureCause'

const CAUSES: Readonly<Record<DeadLetterReason, string>> = {
  rejected: 'a consumer has rejected the message',
  expired: 'the message has expired',
  overflow: 'the queue was full',
  returned: 'the message has reached the delivery limit',
}

/** Returns a message's dead-letter queue, created on first use, or undefined if the JMS rules drop the message. */
export function deadLetterQueueFor(
  host: VirtualHost,
  queue: Queue,
  message: QueueMessage,
  reason: DeadLetterReason,
): Queue | undefined {
  const { formats } = host.state.parts
  const { deadLetterQueue: rule, dropsExpired, isForAllDeaths } = host.queues.rulesOf(queue).jms
  if (rule === undefined || reason === 'overflow') return undefined
  if (reason === 'expired' && !isForAllDeaths && !isSentByJms(host, message)) return undefined
  const format = formats.of(message.format)
  // A rejected message with a TTL may have expired, because Qpid JMS rejects those that expire in its buffer.
  const mayHaveExpired = reason === 'expired' || (reason === 'rejected' && message.ttlMs >= 0)
  if (mayHaveExpired && (dropsExpired || format.propertiesOf(message).deliveryMode !== PERSISTENT))
    return undefined
  const name = deadLetterQueueOf(queue.name, rule)
  if (name === queue.name) return undefined
  const table = {
    [JMS_ARGUMENT]: 'queue',
    'x-queue-type': host.queues.jmsType,
    [DEAD_LETTER_QUEUE_ARGUMENT]: name,
  }
  const flags = { isDurable: true, isExclusive: false, isAutoDelete: false }
  return host.queues.find(name) ?? host.queues.createInternal({ name, ...flags, arguments: table })
}

/** Whether JMS rules apply to a message. They do not if an AMQP 1.0 sender has used a RabbitMQ address. */
function isSentByJms({ state }: VirtualHost, message: QueueMessage): boolean {
  return message.format !== DEFAULT_FORMAT && !state.parts.formats.jms(message.format).headOf(message).plain
}

/**
 * Returns a dead letter's cause and origin headers. The first is named as in ActiveMQ Classic, the rest as in Artemis.
 */
export function originHeadersOf(
  host: VirtualHost,
  queue: Queue,
  message: QueueMessage,
  { cause, reason }: DeadLetterInfo,
): Record<string, HeaderValue> {
  // Name the queue, not its virtual topic, so that a resent dead letter does not reach the other queues again.
  const address = host.queues.rulesOf(queue).jms.isSubscription ? message.key : queue.name
  return Object.fromEntries([
    [CAUSE_HEADER, cause ?? CAUSES[reason]],
    [ORIGINAL_ADDRESS, address],
    [ORIGINAL_QUEUE, queue.name],
  ])
}
