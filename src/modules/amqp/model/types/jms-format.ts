import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { JmsBody, JmsHead } from '../jms-message/content.ts'
import type { TypedMap } from '../jms-message/typed.ts'

/** The argument of a queue with the rules of JMS: `queue`, `temporary`, `subscription` or `shared`. */
export const JMS_ARGUMENT = 'x-jms'

/** The broker names these queues. */
export const OWN_QUEUE = /^jms\.(temp-queue|temp-topic|durable|shared|subscriber)\./

/** Properties of a dead letter. */
export const ORIGINAL_ADDRESS = '_AMQ_ORIG_ADDRESS'
export const ORIGINAL_QUEUE = '_AMQ_ORIG_QUEUE'

/** Arguments of a binding. It skips messages that fail the selector, and those with this `QueueMessage.origin`. */
export const SELECTOR_ARGUMENT = 'x-jms-selector'
export const NO_LOCAL_ARGUMENT = 'x-jms-no-local'

/** The headers that have the group of a message in the default format. */
export const GROUP_HEADER = 'JMSXGroupID'
export const SEQUENCE_HEADER = 'JMSXGroupSeq'

/**
 * Reads messages that are stored as a JMS or STOMP client has sent them. No method throws: the gateway has checked the
 * head, and a malformed body counts as bytes. Results are valid as long as the message.
 *
 * The broker changes the destination and the expiry of a message. So consumers get those of `QueueMessage`, not of the head.
 */
export interface JmsFormat {
  readonly id: number
  headOf(message: QueueMessage): JmsHead
  bodyOf(message: QueueMessage): JmsBody
  /** Called for each delivery, so it must be cheap for a message without a group. */
  groupOf(message: QueueMessage): Pick<JmsHead, 'groupId' | 'groupSequence'> | undefined
  /** Returns a head that also has these properties. The body stays as it is. */
  headWith(message: QueueMessage, properties: TypedMap): Buffer
}
