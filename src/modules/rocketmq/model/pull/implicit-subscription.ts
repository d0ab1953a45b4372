import type { Clock } from '../../../../base/host.ts'
import type { ClientRegistry } from '../../../../broker/topics/clients/client-registry.ts'
import type { ConsumerOffsets, GroupTopicState } from '../../../../broker/topics/offsets/consumer-offsets.ts'
import {
  type SubscriptionData,
  sqlSubscription,
  tagSubscription,
} from '../../../../protocol/model/subscription-data.ts'
import { parseTagExpression, SUBSCRIBE_ALL } from '../../../../protocol/model/tag-expression.ts'
import { isTagType } from '../filter/filter-selection.ts'

/**
 * Stores the filter of a pull or pop as the group's subscription. Consumers that send their filter
 * with each request do not send it in heartbeats (RocketMQ's
 * ConsumerManager.compensateSubscribeData). The filter must be valid.
 */
export function rememberSubscription(
  offsets: GroupTopicState,
  filter: { readonly expressionType: string; readonly expression: string | undefined },
  clock: Clock,
): void {
  const { expressionType } = filter
  const expression = filter.expression || SUBSCRIBE_ALL
  const known = offsets.implicitSubscription
  const isSame =
    known?.subString === expression && isTagType(known.expressionType) === isTagType(expressionType)
  offsets.implicitSubscription = isSame
    ? known
    : { expressionType, subString: expression, subVersion: BigInt(clock.nowMs()) }
  offsets.filters.recordFilter(offsets.implicitSubscription, offsets.offsets)
}

/** Returns a group's subscription to a topic, from heartbeats or else from its pulls and pops. */
export function subscriptionOf(
  { clients, offsets }: { readonly clients: ClientRegistry; readonly offsets: ConsumerOffsets },
  group: string,
  topic: string,
): SubscriptionData | undefined {
  const declared = clients.consumerGroup(group)?.subscription(topic)
  const implicit = offsets.find(group, topic)?.implicitSubscription
  if (declared || !implicit) return declared
  const { expressionType, subString, subVersion } = implicit
  return isTagType(expressionType)
    ? tagSubscription(topic, parseTagExpression(subString), subVersion)
    : sqlSubscription(topic, subString, subVersion)
}
