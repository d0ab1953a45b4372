import { isSystemGroup } from '../../protocol/model/names.ts'
import type { ConsumeQueue } from '../../store/consume-queue/consume-queue.ts'
import type { ClientRegistry } from '../clients/client-registry.ts'
import type { KafkaGroups } from '../groups/kafka-groups.ts'
import type { SubscriptionGroupTable } from '../metadata/subscription-group-table.ts'
import type { Producers } from '../producers/producers.ts'
import type { KeptRecords } from '../retention/kept-records.ts'
import type { QueueMappings } from '../static-topics/queue-mappings.ts'
import type { ConsumerOffsets, GroupTopicState } from './consumer-offsets.ts'

export interface StartParts {
  readonly kafkaGroups: KafkaGroups
  readonly kept: KeptRecords
}

/**
 * Returns the lowest offset that any client can read. It is below `queue.minOffset` if the queue has kept records.
 * @throws the disk's error
 */
export function lowestOffset({ kept }: Pick<StartParts, 'kept'>, queue: ConsumeQueue): number {
  return Math.min(kept.startOf(queue), queue.minOffset)
}

/**
 * Returns the lowest offset that a group can read in a queue. Only Kafka's consumers get the records that a
 * topic has kept from deleted log files.
 * @throws the disk's error
 */
export function startFor(parts: StartParts, group: string, queue: ConsumeQueue): number {
  return parts.kafkaGroups.isReadByKafka(group) ? lowestOffset(parts, queue) : queue.minOffset
}

/**
 * Returns the lowest offset to which a reset moves a group. Below Kafka's start, its consumers would apply
 * `auto.offset.reset` and may skip everything. A group that no client uses now may become a Kafka group.
 * @throws the disk's error
 */
export function resetStartFor(parts: StartParts, group: string, queue: ConsumeQueue): number {
  if (parts.kafkaGroups.hasOtherConsumers(group)) return queue.minOffset
  return parts.kafkaGroups.isReadByKafka(group) ? parts.kept.startOf(queue) : lowestOffset(parts, queue)
}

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
 * filter has rejected in a waiting pull are read: the client only commits them when that pull ends. So are
 * markers and aborted records of Kafka producers.
 */
export function firstUnread(
  parts: StartParts & { readonly producers: Producers },
  offsets: GroupTopicState | undefined,
  queue: ConsumeQueue,
): number {
  const { maxOffset, minOffset, queueId } = queue
  const next = continuesAt(offsets, queueId, offsets ? startFor(parts, offsets.group, queue) : minOffset)
  const unread = offsets?.activity.afterRejected(queueId, next) ?? next
  return Math.min(parts.producers.afterSkipped(queue, unread), maxOffset)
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
