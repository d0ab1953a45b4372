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
): number {
  const view = views.of(queue, views.lagScopeOf(offsets?.group))
  const from = Math.max(offsets?.get(queue.queueId) ?? 0, view.start)
  return view.lag(offsets?.activity.afterRejected(queue.queueId, from))
}

/**
 * Whether a group's lag in a queue is known. It is not if the group has no offset in the topic, as its consumers decide
 * where to start, or none in this queue of a static topic, as it may have started in a later segment.
 */
export function isLagKnown(
  { mappings }: { readonly mappings: QueueMappings },
  offsets: GroupTopicState | undefined,
  queueId: number,
): boolean {
  if (!offsets || offsets.offsets.length === 0) return false
  return offsets.get(queueId) !== undefined || !mappings.get(offsets.topic)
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
