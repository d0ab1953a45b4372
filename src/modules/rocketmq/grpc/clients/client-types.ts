import type { Broker } from '../../../../broker/broker.ts'
import { rocketmqModel } from '../../model/rocketmq-model.ts'
import { ClientType, Code, type Subscription } from '../codec/generated/definition.ts'
import { groupOf, topicOf } from '../names.ts'
import { Refusal } from '../status.ts'

/**
 * Checks that lite consumers use lite groups and other consumers do not: the group decides what is read.
 * @throws Refusal
 */
export function checkLiteMode(broker: Broker, type: number | undefined, subscription: Subscription): void {
  const { lite } = broker.feature(rocketmqModel)
  const group = groupOf(subscription.group)
  for (const topic of subscription.subscriptions.map((each) => topicOf(each.topic))) {
    if (lite.isBound(group, topic) === isLiteType(type)) continue
    throw new Refusal(
      Code.ILLEGAL_CONSUMER_GROUP,
      isLiteType(type)
        ? `a lite consumer requires the attributes message.type=LITE on topic ${topic}, and lite.bind.topic=${topic} on group ${group}`
        : `group ${group} consumes the lite topics of ${topic}: use a lite consumer, or another group`,
    )
  }
}

export function isPushType(type: number | undefined): boolean {
  return type === ClientType.PUSH_CONSUMER || type === ClientType.LITE_PUSH_CONSUMER
}

export function isLiteType(type: number | undefined): boolean {
  return type === ClientType.LITE_PUSH_CONSUMER || type === ClientType.LITE_SIMPLE_CONSUMER
}
