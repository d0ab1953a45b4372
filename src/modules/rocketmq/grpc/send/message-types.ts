import { PRIORITY_PROPERTY, PropertyName } from '../../../../protocol/message/message-properties.ts'
import { LITE_TOPIC_PROPERTY } from '../../../../protocol/model/lite-names.ts'
import { MessageType } from '../codec/generated/definition.ts'

/** A message type, as named by the topic attribute `message.type`. */
export type MessageTypeName = 'NORMAL' | 'FIFO' | 'DELAY' | 'TRANSACTION' | 'PRIORITY' | 'LITE'

const MESSAGE_TYPES: readonly MessageTypeName[] = [
  'NORMAL',
  'FIFO',
  'DELAY',
  'TRANSACTION',
  'PRIORITY',
  'LITE',
]

/** Returns the type of a message with these properties. */
export function typeOf(properties: ReadonlyMap<string, string>): MessageTypeName {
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

/** Whether a topic with this `message.type` accepts a message. A topic without a type accepts normal messages. */
export function acceptsType(topicType: string | undefined, type: MessageTypeName): boolean {
  if (topicType === undefined || topicType === 'UNSPECIFIED') return type === 'NORMAL'
  return topicType === type || (topicType === 'MIXED' && type !== 'LITE')
}

/** Returns the message types that a topic's route lists as accepted. Clients check them before they send. */
export function acceptedTypesOf(topicType: string): number[] {
  return MESSAGE_TYPES.filter((type) => acceptsType(topicType, type)).map((type) => MessageType[type])
}
