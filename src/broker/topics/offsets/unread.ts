import { isSystemGroup } from '../../../protocol/model/names.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { SubscriptionGroupTable } from '../../tables/metadata/subscription-group-table.ts'
import type { ClientRegistry } from '../clients/client-registry.ts'
import type { QueueMappings } from '../static/queue-mappings.ts'
import type { QueueViews } from '../view/queue-views.ts'
import type { ConsumerOffsets, GroupTopicState } from './consumer-offsets.ts'

/**
 * Returns the lag of a group in a queue. Without an offset, all messages count. Messages that its filter has
 * rejected in a waiting pull are read: the client only commits them when that pull ends.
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
 * Whether the lag of a group in a queue is known. Without any offset in the topic, its consumers decide where
 * to start. In a static topic, it may have started after that segment.
 */
export function hasLag(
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
