import { isSystemGroup } from '../../protocol/model/names.ts'
import type { ClientRegistry } from '../clients/client-registry.ts'
import type { SubscriptionGroupTable } from '../metadata/subscription-group-table.ts'
import type { QueueMappings } from '../static-topics/queue-mappings.ts'
import type { ConsumerOffsets, GroupTopicState } from './consumer-offsets.ts'

/**
 * Returns the offset at which a group continues in a queue. It continues after deleted messages, so they are
 * no lag. Without an offset, all messages of the queue count.
 */
export function continuesAt(
  offsets: GroupTopicState | undefined,
  queueId: number,
  minOffset: number,
): number {
  return Math.max(offsets?.get(queueId) ?? 0, minOffset)
}

/**
 * Returns the offset of a group's first unread message in a queue, or the end of the queue. Messages that its
 * filter has rejected in a waiting pull are read: the client only commits them when that pull ends.
 */
export function firstUnread(
  offsets: GroupTopicState | undefined,
  queue: { readonly queueId: number; readonly minOffset: number; readonly maxOffset: number },
): number {
  const { maxOffset, minOffset, queueId } = queue
  const next = continuesAt(offsets, queueId, minOffset)
  return Math.min(offsets?.activity.afterRejected(queueId, next) ?? next, maxOffset)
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
