// RocketMQ's consumers create their group only at the brokers of their topics. So a coordinator asks the others for it.
import type { ConsumerGroup } from '../../../../broker/topics/clients/consumer-group.ts'
import { isRetryTopic } from '../../../../protocol/model/names.ts'
import { kafkaTopicOf } from '../../model/names.ts'
import { array, bool, int32, string, struct, type ValueOf } from '../codec/schema.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { topicOf } from '../kafka-topic.ts'
import type { OwnerLinks } from './owner-links.ts'
import { defineQuestion, NOTHING } from './owner-questions.ts'

const pulled = struct({ clientId: string, topic: string, partition: int32 })

/** The lists are about RocketMQ's consumers, and have Kafka's names of topics. */
const presence = struct({
  exists: bool,
  hasOffsets: bool,
  consumers: array(struct({ clientId: string, address: string })),
  topics: array(string),
  pulled: array(pulled),
})

/** What one broker group has of a consumer group. */
export type Presence = ValueOf<typeof presence>

export const FIND_GROUP = defineQuestion({ name: 'find group', ask: NOTHING, answer: presence, isSoft: true })

/** The groups in the slots of the caller. */
export const LIST_GROUPS = defineQuestion({
  name: 'list groups',
  ask: NOTHING,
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

export function hasConsumers({ consumers }: Presence): boolean {
  return consumers.length > 0
}

export function presenceOf(parts: GatewayParts, name: string): Presence {
  const { clients, groups, offsets } = parts.broker
  const stored = { exists: groups.get(name) !== undefined, hasOffsets: offsets.topicsOf(name).length > 0 }
  const online = clients.consumerGroup(name)
  if (!online || online.isManaged) return { ...presence.fallback, ...stored }
  const topics = [...online.subscriptions.keys()].filter((topic) => !isRetryTopic(topic))
  return {
    ...stored,
    consumers: online.clients,
    topics: topics.flatMap((topic) => kafkaTopicOf(topic) ?? []),
    pulled: online.isBroadcasting ? [] : topics.flatMap((topic) => [...pulledIn(parts, online, topic)]),
  }
}

/** A consumer has the queues that it was the last to pull. */
function* pulledIn(
  { broker }: GatewayParts,
  online: ConsumerGroup,
  stored: string,
): Generator<ValueOf<typeof pulled>> {
  const [topic, found] = [kafkaTopicOf(stored), topicOf(broker, stored)]
  const activity = broker.offsets.find(online.name, stored)?.activity
  if (topic === undefined || !found?.local) return
  for (let queueId = 0; queueId < found.local.readQueueNums; queueId++) {
    const clientId = online.member(activity?.pullerOf(queueId) ?? -1)?.clientId
    const partition = found.partitionOf(queueId)
    if (clientId !== undefined && partition >= 0) yield { clientId, topic, partition }
  }
}
