import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { JmsBody, JmsHead } from '../jms-message/content.ts'
import type { JmsMap } from '../jms-message/jms-value.ts'

/** The queue argument that selects JMS rules. Its value is `queue`, `temporary`, `subscription` or `shared`. */
export const JMS_ARGUMENT = 'x-jms'

/** Matches the queue names that the broker generates for JMS subscriptions and temporary destinations. */
export const JMS_INTERNAL_QUEUE = /^jms\.(temp-queue|temp-topic|durable|shared|subscriber)\./

/** The properties with a dead letter's original address and queue, named as in Artemis. */
export const ORIGINAL_ADDRESS = '_AMQ_ORIG_ADDRESS'
export const ORIGINAL_QUEUE = '_AMQ_ORIG_QUEUE'

/** Binding arguments that skip messages: those that fail the selector, and those from this `QueueMessage.origin`. */
export const SELECTOR_ARGUMENT = 'x-jms-selector'
export const NO_LOCAL_ARGUMENT = 'x-jms-no-local'

/** The AMQP 0-9-1 headers for a message's JMS group and its sequence number. */
export const GROUP_HEADER = 'JMSXGroupID'
export const SEQUENCE_HEADER = 'JMSXGroupSeq'

/**
 * Reads messages that are stored as a JMS or STOMP client sent them. No method throws: the gateway has validated the
 * head, and a malformed body counts as bytes. Results are valid as long as the message.
 *
 * Consumers get the destination and expiry from `QueueMessage`, not from the head, because the broker changes them.
 */
export interface JmsFormat {
  readonly id: number
  headOf(message: QueueMessage): JmsHead
  bodyOf(message: QueueMessage): JmsBody
  /** Returns the JMS group. Called for each delivery, so it must be cheap for a message without one. */
  groupOf(message: QueueMessage): Pick<JmsHead, 'groupId' | 'groupSequence'> | undefined
  /** Returns a copy of the encoded head with these properties added. */
  headWith(message: QueueMessage, properties: JmsMap): Buffer
}
