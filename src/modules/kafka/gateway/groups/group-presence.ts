// RocketMQ consumers create their group only at their topics' brokers, so a coordinator asks all broker groups.
import type { ConsumerGroup } from '../../../../broker/topics/clients/consumer-group.ts'
import { isRetryTopic } from '../../../../protocol/model/names.ts'
import { kafkaTopicOf } from '../../model/names.ts'
import { array, bool, int32, string, struct, type ValueOf } from '../codec/schema.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { topicOf } from '../kafka-topic.ts'
import type { OwnerLinks } from './owner-links.ts'
import { defineOwnerRequest, EMPTY_BODY } from './owner-requests.ts'

const pulledPartition = struct({ clientId: string, topic: string, partition: int32 })

/** The schema of `GroupPresence`. Its lists describe RocketMQ consumers, with Kafka topic names. */
const presence = struct({
  exists: bool,
  hasOffsets: bool,
  consumers: array(struct({ clientId: string, address: string })),
  topics: array(string),
  pulled: array(pulledPartition),
})

/** What one broker group knows about a consumer group: its existence, offsets and RocketMQ consumers. */
export type GroupPresence = ValueOf<typeof presence>

export const FIND_GROUP = defineOwnerRequest({
  name: 'find group',
  ask: EMPTY_BODY,
  answer: presence,
  isSoft: true,
})

/** Asks a broker group for its consumer groups that the requesting broker coordinates. */
export const LIST_GROUPS = defineOwnerRequest({
  name: 'list groups',
  ask: EMPTY_BODY,
  answer: array(struct({ name: string, hasConsumers: bool })),
  isSoft: true,
})

export function servePresence(parts: GatewayParts, owners: OwnerLinks): void {
  const { broker, state } = parts
  owners.serve(FIND_GROUP, (name) => presenceOf(parts, name))
  owners.serve(LIST_GROUPS, (_group, _ask, from) =>
    broker.groups
      .configs()
      .filter(({ groupName }) => state.slots.ownerOf(groupName) === from)
      .map(({ groupName: name }) => ({
        name,
        hasConsumers: broker.clients.consumerGroup(name)?.isManaged === false,
      })),
  )
}

export function hasConsumers({ consumers }: GroupPresence): boolean {
  return consumers.length > 0
}

export function presenceOf(parts: GatewayParts, name: string): GroupPresence {
  const { clients, groups, offsets } = parts.broker
  const stored = { exists: groups.get(name) !== undefined, hasOffsets: offsets.topicsOf(name).length > 0 }
  const online = clients.consumerGroup(name)
  if (!online || online.isManaged) return { ...presence.fallback, ...stored }
  const topics = [...online.subscriptions.keys()].filter((topic) => !isRetryTopic(topic))
  return {
    ...stored,
    consumers: online.clients,
    topics: topics.flatMap((topic) => kafkaTopicOf(topic) ?? []),
    pulled: online.isBroadcasting
      ? []
      : topics.flatMap((topic) => [...pulledPartitionsOf(parts, online, topic)]),
  }
}

/** Yields the partitions of RocketMQ consumers. A queue belongs to the consumer that pulled it last. */
function* pulledPartitionsOf(
  { broker }: GatewayParts,
  online: ConsumerGroup,
  stored: string,
): Generator<ValueOf<typeof pulledPartition>> {
  const [topic, found] = [kafkaTopicOf(stored), topicOf(broker, stored)]
  const activity = broker.offsets.find(online.name, stored)?.activity
  if (topic === undefined || !found?.local) return
  for (let queueId = 0; queueId < found.local.readQueueNums; queueId++) {
    const clientId = online.member(activity?.pullerOf(queueId) ?? -1)?.clientId
    const partition = found.partitionOf(queueId)
    if (clientId !== undefined && partition >= 0) yield { clientId, topic, partition }
  }
}
