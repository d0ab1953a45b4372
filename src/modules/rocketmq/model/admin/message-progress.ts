import type { Broker } from '../../../../broker/broker.ts'
import type { MessageProgress } from '../../../../protocol/body/message-progress.ts'
import type { OffsetChange } from '../../../../protocol/body/offset-moves.ts'
import { isRetryTopic } from '../../../../protocol/model/names.ts'
import type { GroupQueue } from '../pop/pop-order.ts'
import { subscriptionOf } from '../pull/implicit-subscription.ts'
import { rocketmqModel } from '../rocketmq-model.ts'

/** Maximum number of the group's other topics that a message's progress report lists; the caller searches each. */
const OTHER_TOPICS_MAX = 32

/** Returns a group's consumption state for one message. Changes nothing. */
export async function messageProgress(
  broker: Broker,
  queue: GroupQueue,
  queueOffset: number,
): Promise<MessageProgress> {
  const { clients, groups, offsetChanges, offsets, store } = broker
  const { consumerFilters, pops } = broker.feature(rocketmqModel)
  const { group, topic, queueId } = queue
  const existing = queueOffset < 0 ? undefined : store.queues.existing(topic, queueId)
  const storedMs = existing && (await store.search.storedMsAt(existing, queueOffset))
  const state = offsets.find(group, topic)
  const current = subscriptionOf(broker, group, topic)
  // While the group has members, their subscriptions take precedence over earlier ones.
  const hasMembers = clients.consumerGroup(group) !== undefined
  const filter = hasMembers ? current : (clients.lastSubscriptions.get(group, topic) ?? current)
  const isPassed = (state?.get(queueId) ?? 0) > queueOffset
  const earlier = isPassed ? state?.filters.earlierAt(queueId, queueOffset) : undefined
  const used = earlier === 'forgotten' ? undefined : (earlier ?? filter)
  const stored = earlier || filter || hasMembers ? undefined : consumerFilters.get(group, topic)
  const changes = offsetChanges
    .list()
    .filter((each) => each.group === group && each.topic === topic && each.timestampMs >= (storedMs ?? 0))
  return {
    committed: state?.get(queueId),
    pulled: state?.lastPullOffset(queueId),
    began: state?.lowestReadOffset(queueId),
    heldUntilMs:
      pops.heldUntilMs(state, queueId, queueOffset) ??
      pops.order.heldUntilMs(queue, queueOffset, broker.host.clock.nowMs()),
    resetMs: skippingChange(changes.reverse(), queueId, queueOffset)?.timestampMs,
    expression: used?.subString ?? stored?.expression,
    expressionType: used?.expressionType ?? stored?.expressionType,
    isFilterEarlier: earlier !== undefined,
    isEnabled: groups.get(group)?.consumeEnable !== false,
    isReadable: groups.mayRead(group, topic),
    hasIndex: store.index !== undefined,
    otherTopics: offsets
      .topicsOf(group)
      .filter((name) => name !== topic && !isRetryTopic(name))
      .slice(-OTHER_TOPICS_MAX),
  }
}

/**
 * Returns the offset change that made a group skip a message, unless the group also reached it by consuming.
 * @param changes oldest first
 */
function skippingChange(
  changes: readonly OffsetChange[],
  queueId: number,
  queueOffset: number,
): OffsetChange | undefined {
  let skipping: OffsetChange | undefined
  for (const change of changes) {
    const move = change.moves.find((each) => each.queueId === queueId)
    if (!move) continue
    if (!skipping && (move.before ?? 0) > queueOffset) return undefined
    skipping = (move.after ?? 0) > queueOffset ? (skipping ?? change) : undefined
  }
  return skipping
}
