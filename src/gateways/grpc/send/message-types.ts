import { PRIORITY_PROPERTY, PropertyName } from '../../../protocol/message/message-properties.ts'
import { MessageType } from '../codec/generated/definition.ts'

/** A type of message, as the attribute `message.type` of a topic names it. */
export type TypeName = 'NORMAL' | 'FIFO' | 'DELAY' | 'TRANSACTION' | 'PRIORITY'

const ALL: readonly TypeName[] = ['NORMAL', 'FIFO', 'DELAY', 'TRANSACTION', 'PRIORITY']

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
  return properties.has(PRIORITY_PROPERTY) ? 'PRIORITY' : 'NORMAL'
}

/** Whether a topic with this `message.type` accepts a message. One without a type accepts normal messages. */
export function accepts(topicType: string | undefined, type: TypeName): boolean {
  if (topicType === undefined || topicType === 'UNSPECIFIED') return type === 'NORMAL'
  return topicType === type || topicType === 'MIXED'
}

/** Returns the types for a route. Clients check them before they send. */
export function acceptedTypesOf(topicType: string): number[] {
  return ALL.filter((type) => accepts(topicType, type)).map((type) => MessageType[type])
}
