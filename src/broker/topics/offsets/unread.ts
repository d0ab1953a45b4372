import { isSystemGroup } from '../../../protocol/model/names.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { SubscriptionGroupTable } from '../../tables/metadata/subscription-group-table.ts'
import type { ClientRegistry } from '../clients/client-registry.ts'
import type { QueueMappings } from '../static/queue-mappings.ts'
import type { QueueViews } from '../view/queue-views.ts'
import type { ConsumerOffsets, GroupTopicState } from './consumer-offsets.ts'

/**
 * Returns a group's lag in a queue. Without an offset, all messages count. Messages that the filter has rejected in a
 * waiting pull count as read, although the client commits them only when that pull ends.
 */
export function lagIn(
  { views }: { readonly views: QueueViews },
  offsets: GroupTopicState | undefined,
  queue: ConsumeQueue,
  offset = offsets?.get(queue.queueId) ?? 0,
): number {
  if (offset >= queue.maxOffset) return 0
  const view = views.of(queue, views.lagScopeOf(offsets?.group))
  const from = Math.max(offset, view.start)
  return view.lag(offsets?.activity.afterRejected(queue.queueId, from))
}

/** The lag that tools show. Before a Kafka group's first commit in the queue, it counts from its member's position. */
export function shownLagIn(
  parts: { readonly views: QueueViews },
  offsets: GroupTopicState | undefined,
  queue: ConsumeQueue,
): number {
  const { queueId } = queue
  return lagIn(parts, offsets, queue, offsets?.get(queueId) ?? offsets?.activity.positionOf(queueId) ?? 0)
}

/**
 * Whether `shownLagIn` is known. It is not if the group has no offset in the topic, as its consumers decide
 * where to start, or none in this queue of a static topic, as it may have started in a later segment.
 */
export function isLagKnown(
  { mappings }: { readonly mappings: QueueMappings },
  offsets: GroupTopicState | undefined,
  queueId: number,
): boolean {
  if (!offsets) return false
  if ((offsets.get(queueId) ?? offsets.activity.positionOf(queueId)) !== undefined) return true
  return offsets.offsets.length > 0 && !mappings.get(offsets.topic)
}

/** Whether a group exists. The offsets of a deleted group are kept, but no message waits for it. */
export function groupExists({ groups }: { readonly groups: SubscriptionGroupTable }, group: string): boolean {
  return groups.get(group) !== undefined || isSystemGroup(group)
}

/** Whether a group subscribes to a topic. True if no consumer of the group is connected. */
export function isSubscribed(
  { clients, offsets }: { readonly clients: ClientRegistry; readonly offsets: ConsumerOffsets },
  group: string,
  topic: string,
): boolean {
  const online = clients.consumerGroup(group)
  if (online === undefined || online.subscriptions.size === 0) return true
  return (online.subscription(topic) ?? offsets.find(group, topic)?.implicitSubscription) !== undefined
}
