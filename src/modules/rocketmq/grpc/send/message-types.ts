import { PRIORITY_PROPERTY, PropertyName } from '../../../../protocol/message/message-properties.ts'
import { LITE_TOPIC_PROPERTY } from '../../../../protocol/model/lite-names.ts'
import { MessageType } from '../codec/generated/definition.ts'

/** A type of message, as the attribute `message.type` of a topic names it. */
export type TypeName = 'NORMAL' | 'FIFO' | 'DELAY' | 'TRANSACTION' | 'PRIORITY' | 'LITE'

const ALL: readonly TypeName[] = ['NORMAL', 'FIFO', 'DELAY', 'TRANSACTION', 'PRIORITY', 'LITE']

/** Returns the type of a message with these properties. */
export function typeOf(properties: ReadonlyMap<string, string>): TypeName {
  if (properties.get(PropertyName.TRAN_MSG) === 'true') return 'TRANSACTION'
  const isDelayed =
    properties.has(PropertyName.TIMER_DELIVER_MS) ||
    properties.has(PropertyName.TIMER_DELAY_SEC) ||
    properties.has(PropertyName.TIMER_DELAY_MS) ||
    Number(properties.get(PropertyName.DELAY)) > 0
  if (isDelayed) return 'DELAY'
  if (properties.has(PropertyName.SHARDING_KEY)) return 'FIFO'
  if (properties.has(PRIORITY_PROPERTY)) return 'PRIORITY'
  return properties.has(LITE_TOPIC_PROPERTY) ? 'LITE' : 'NORMAL'
}

/** Whether a topic with this `message.type` accepts a message. One without a type accepts normal messages. */
export function accepts(topicType: string | undefined, type: TypeName): boolean {
  if (topicType === undefined || topicType === 'UNSPECIFIED') return type === 'NORMAL'
  return topicType === type || (topicType === 'MIXED' && type !== 'LITE')
}

/** Returns the types for a route. Clients check them before they send. */
export function acceptedTypesOf(topicType: string): number[] {
  return ALL.filter((type) => accepts(topicType, type)).map((type) => MessageType[type])
}
