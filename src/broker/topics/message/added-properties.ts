import { DLQ_CAUSE, DLQ_REASON, GIVEN_CAUSE } from '../../../protocol/message/dead-letter-reason.ts'
import { COPIED_FROM, COPIED_TIMES } from '../../../protocol/message/message-copy.ts'
import { PropertyName } from '../../../protocol/message/message-properties.ts'

/** Properties that describe an earlier delivery. The next delivery does not need them. */
export const EARLIER_DELIVERY_PROPERTIES: readonly string[] = [
  PropertyName.FIRST_POP_TIME,
  PropertyName.MIN_OFFSET,
  PropertyName.MAX_OFFSET,
  PropertyName.CONSUME_START_TIME,
  PropertyName.RECONSUME_TIME,
  PropertyName.MAX_RECONSUME_TIMES,
  PropertyName.REAL_TOPIC,
  PropertyName.REAL_QID,
  PropertyName.TIMER_OUT_MS,
  PropertyName.TIMER_ENQUEUE_MS,
  PropertyName.TIMER_DEQUEUE_MS,
  PropertyName.TIMER_ROLL_TIMES,
  PropertyName.TRAN_PREPARED_QUEUE_OFFSET,
  PropertyName.TRANSACTION_CHECK_TIMES,
]

/** Properties that a retry or dead letter never inherits from the message that has failed. */
export const EARLIER_FAILURE_PROPERTIES: ReadonlySet<string> = new Set([
  PropertyName.TERN_RETRY_GROUP,
  PropertyName.TERN_RETRY_DETACHED,
  DLQ_CAUSE,
  DLQ_REASON,
  GIVEN_CAUSE,
])

/**
 * Properties that a redriven dead letter may drop to fit into a record, least useful first. TERN_RETRY_GROUP stays:
 * without it, the retry's owner would be derived from RETRY_TOPIC, which the sender controls.
 */
export const DROPPABLE_IN_REDRIVE: readonly string[] = [
  DLQ_REASON,
  ...EARLIER_DELIVERY_PROPERTIES,
  PropertyName.DLQ_ORIGIN_MESSAGE_ID,
  PropertyName.DLQ_ORIGIN_TOPIC,
  PropertyName.DELAY,
  PropertyName.WAIT,
  PropertyName.MSG_REGION,
  PropertyName.TRACE_ON,
  PropertyName.CLUSTER,
  DLQ_CAUSE,
  PropertyName.TERN_RETRY_DETACHED,
  PropertyName.ORIGIN_MESSAGE_ID,
]

/** Properties that a retry (other than a redriven dead letter) may drop to fit into a record. */
export const DROPPABLE_IN_RETRY: readonly string[] = [...DROPPABLE_IN_REDRIVE, PropertyName.TERN_RETRY_GROUP]

/**
 * Properties that a dead letter may drop. Without all of them it is no larger than the message that the broker
 * has accepted, so it always fits into a record (R14).
 */
export const DROPPABLE_IN_DEAD_LETTER: readonly string[] = [...DROPPABLE_IN_RETRY, PropertyName.RETRY_TOPIC]

/** Properties that brokers, clients and tools add to a message after its first send. */
export const PROPERTIES_ADDED_LATER: readonly string[] = [
  ...DROPPABLE_IN_DEAD_LETTER,
  COPIED_FROM,
  COPIED_TIMES,
  GIVEN_CAUSE,
]
