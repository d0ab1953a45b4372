import { ResponseCode } from '../frame/response-code.ts'
import { SystemGroup } from '../model/names.ts'
import { DLQ_CAUSE, DLQ_REASON, GIVEN_CAUSE } from './dead-letter-reason.ts'
import type { MessageExt } from './message-codec.ts'
import { PropertyName, propertiesText } from './message-properties.ts'
import { MessageSysFlag } from './sys-flag.ts'

/** Property of a resent message with the offset id of the original. `COPIED_TIMES` counts the resends. */
export const COPIED_FROM = 'COPIED_FROM'
export const COPIED_TIMES = 'COPIED_TIMES'

/** Properties about the delivery of the original. They would be wrong in a copy. */
const DELIVERY_PROPERTIES: ReadonlySet<string> = new Set([
  ...[PropertyName.TRAN_MSG, PropertyName.DELAY, PropertyName.REAL_TOPIC, PropertyName.REAL_QID],
  ...[PropertyName.RECONSUME_TIME, PropertyName.MAX_RECONSUME_TIMES, PropertyName.WAIT],
  ...[PropertyName.TIMER_DELAY_SEC, PropertyName.TIMER_DELAY_MS, PropertyName.TIMER_DELIVER_MS],
  ...[PropertyName.TIMER_OUT_MS, PropertyName.TIMER_ENQUEUE_MS, PropertyName.TIMER_DEQUEUE_MS],
  ...[PropertyName.TIMER_ROLL_TIMES, PropertyName.DLQ_ORIGIN_TOPIC, PropertyName.DLQ_ORIGIN_MESSAGE_ID],
  ...[PropertyName.POP_CK, PropertyName.FIRST_POP_TIME, PropertyName.CONSUME_START_TIME],
  ...[PropertyName.MSG_REGION, PropertyName.TRACE_ON, PropertyName.CLUSTER],
  ...[PropertyName.TERN_RETRY_GROUP, PropertyName.TERN_RETRY_DETACHED, DLQ_CAUSE, DLQ_REASON, GIVEN_CAUSE],
])

const COPIED_SYS_FLAGS =
  MessageSysFlag.COMPRESSED | MessageSysFlag.COMPRESSION_MASK | MessageSysFlag.MULTI_TAGS

/** Response codes for messages that are stored, but not yet synced or replicated. */
export const UNCONFIRMED_CODES: readonly number[] = [
  ResponseCode.FLUSH_DISK_TIMEOUT,
  ResponseCode.FLUSH_SLAVE_TIMEOUT,
  ResponseCode.SLAVE_NOT_AVAILABLE,
]

/** Where the copy of a message goes, and how its properties differ. */
export interface CopyTarget {
  readonly topic: string
  /** The target queue. If it is negative, the broker chooses. */
  readonly queueId: number
  readonly drop: readonly string[]
  /** Properties to add to the copy. */
  readonly set?: readonly (readonly [name: string, value: string])[]
}

/** Returns the fields of a SEND_MESSAGE that sends a stored message again, with its body as it is. */
export function copyFields(
  { bornTimestamp, flag, properties, sysFlag }: MessageExt,
  { drop, queueId, set = [], topic }: CopyTarget,
): Readonly<Record<string, string | number | boolean>> & { readonly topic: string } {
  const kept = [...properties].filter(([name]) => !DELIVERY_PROPERTIES.has(name) && !drop.includes(name))
  return {
    producerGroup: SystemGroup.CLIENT_INNER_PRODUCER,
    topic,
    queueId,
    // Name the topic as its own template, so that an unknown topic is an error and is not auto-created.
    defaultTopic: topic,
    defaultTopicQueueNums: 1,
    sysFlag: sysFlag & COPIED_SYS_FLAGS,
    bornTimestamp,
    flag,
    reconsumeTimes: 0,
    unitMode: false,
    batch: false,
    properties: propertiesText([...kept, ...set]),
  }
}
