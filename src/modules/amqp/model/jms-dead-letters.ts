import type { Queue } from '../../../broker/queues/model/queue.ts'
import type { QueueMessage } from '../../../broker/queues/model/queue-message.ts'
import type { DeathFacts, DeathReason } from '../../../broker/queues/model/queue-rules.ts'
import { DEAD_LETTER_QUEUE_ARGUMENT, deadLetterQueueOf } from './rules/jms-rules.ts'
import { JMS_ARGUMENT, ORIGINAL_ADDRESS, ORIGINAL_QUEUE } from './types/jms-format.ts'
import { DEFAULT_FORMAT, type HeaderValue } from './types/message-format.ts'
import type { VirtualHost } from './virtual-host.ts'

const PERSISTENT = 2

const CAUSES: Readonly<Record<DeathReason, string>> = {
  rejected: 'a consumer has rejected the message',
  expired: 'the message has expired',
  overflow: 'the queue was full',
  returned: 'the message has reached the delivery limit',
}

/** Creates it on first use. @returns undefined if the rules of JMS drop the message */
export function deadLetterQueueFor(
  host: VirtualHost,
  queue: Queue,
  message: QueueMessage,
  reason: DeathReason,
): Queue | undefined {
  const { formats } = host.state.parts
  const { deadLetterQueue: rule, dropsExpired, isForAllDeaths } = host.queues.rulesOf(queue).jms
  if (rule === undefined || reason === 'overflow') return undefined
  if (reason === 'expired' && !isForAllDeaths && !isSentByJms(host, message)) return undefined
  const format = formats.of(message.format)
  // Qpid JMS rejects the messages that expire in its buffer, by the clock of their sender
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
  return host.queues.find(name) ?? host.queues.provide({ name, ...flags, arguments: table })
}

/** A sender of AMQP 1.0 that uses RabbitMQ's addresses expects RabbitMQ's rules. */
function isSentByJms({ state }: VirtualHost, message: QueueMessage): boolean {
  return message.format !== DEFAULT_FORMAT && !state.parts.formats.jms(message.format).headOf(message).plain
}

/** The first name is that of ActiveMQ Classic, and the others are those of Artemis. */
export function originOf(
  host: VirtualHost,
  queue: Queue,
  message: QueueMessage,
  { cause, reason }: DeathFacts,
): Record<string, HeaderValue> {
  // a retry from the queue of a virtual topic must not reach the other queues again
  const address = host.queues.rulesOf(queue).jms.isSubscription ? message.key : queue.name
  return Object.fromEntries([
    ['dlqDeliveryFailureCause', cause ?? CAUSES[reason]],
    [ORIGINAL_ADDRESS, address],
    [ORIGINAL_QUEUE, queue.name],
  ])
}
