import { MqError } from '../../../../base/errors.ts'
// Changes and reads offsets at the broker group that has their queues. The coordinator has checked the client.
import { WorkSlices } from '../../../../base/work-slices.ts'
import { ensureRetryTopic } from '../../../../broker/topics/retries/retry-topic.ts'
import type { TopicQueue } from '../../../../protocol/model/topic-queue.ts'
import { exactOffsetOf } from '../../model/kafka-offsets.ts'
import { ErrorCode } from '../codec/error-code.ts'
import {
  array,
  bool,
  exactInt64,
  int16,
  int32,
  nullable,
  string,
  struct,
  type ValueOf,
} from '../codec/schema.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { type KafkaTopic, topicOf } from '../kafka-topic.ts'
import { isVisible } from '../partitions.ts'
import { Refusal } from '../refusal.ts'
import type { OwnerLinks } from './owner-links.ts'
import { defineOwnerRequest, tryAgain } from './owner-requests.ts'

const commit = { partition: int32, offset: exactInt64, leaderEpoch: int32, metadata: string }
/** One offset change, by stored topic name. The topic id distinguishes a deleted topic of the same name. */
const change = struct({ topic: string, topicId: string, ...commit })
const requestedOffsets = struct({ topic: string, topicId: string, partitions: array(int32) })
const foundOffset = struct({ ...commit, errorCode: int16 })
const foundTopic = struct({ topic: string, partitions: array(foundOffset) })

export type OffsetChange = ValueOf<typeof change>
export type RequestedOffsets = ValueOf<typeof requestedOffsets>
export type FoundOffset = ValueOf<typeof foundOffset>
export type FoundOffsets = ValueOf<typeof foundTopic>

/** The value for "no committed offset". Sent as a change, it deletes the offset. */
export const NO_COMMIT = { offset: -1, leaderEpoch: -1, metadata: '' } as const

/** The request that changes offsets at their broker group. The response has an error code for each change. */
export const CHANGE_OFFSETS = defineOwnerRequest({
  name: 'change offsets',
  ask: array(change),
  answer: array(int16),
})

/** The request that reads offsets. A null topic list means all; partitions without an offset are omitted. */
export const READ_OFFSETS = defineOwnerRequest({
  name: 'read offsets',
  ask: struct({ requireStable: bool, topics: nullable(array(requestedOffsets)) }),
  answer: array(foundTopic),
})

export function serveOffsets(parts: GatewayParts, owners: OwnerLinks): void {
  owners.serve(CHANGE_OFFSETS, (group, changes) => {
    refuseRocketMqGroup(parts, group)
    if (changes.some(({ offset }) => offset !== NO_COMMIT.offset)) adoptGroup(parts, group)
    let topic: KafkaTopic | undefined
    return changes.map((each) => {
      if (topic?.name !== each.topic) topic = topicWithSameId(parts, each)
      const queue = { topic: each.topic, queueId: topic?.queueOf(each.partition) ?? -1 }
      if (queue.queueId < 0) return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
      if (!parts.broker.metadata.hasRoom) return ErrorCode.COORDINATOR_NOT_AVAILABLE
      if (!hasMemoryForCommit(parts, group, queue, each)) return ErrorCode.POLICY_VIOLATION
      parts.state.kafkaOffsets.commit(group, queue, each)
      parts.state.offsetReplaced(group, queue)
      return ErrorCode.NONE
    })
  })
  owners.serve(READ_OFFSETS, async (group, { requireStable, topics }) => {
    const slices = new WorkSlices(parts.broker.host.clock, 4096)
    const all: FoundOffsets[] = []
    for (const each of topics ?? committedPartitionsOf(parts, group)) {
      if (slices.isDue(1 + each.partitions.length)) await slices.pause()
      all.push({ topic: each.topic, partitions: readOffsets(parts, group, each, requireStable) })
    }
    return all
  })
}

function hasMemoryForCommit(
  { broker, state }: GatewayParts,
  group: string,
  queue: TopicQueue,
  change: OffsetChange,
): boolean {
  try {
    if (change.offset !== NO_COMMIT.offset) broker.offsets.forClientRequest(group, queue.topic)
    state.kafkaOffsets.admit(group, queue, change.metadata)
    return true
  } catch (error) {
    if (error instanceof MqError && error.kind === 'outOfMemory') return false
    throw error
  }
}

/** @throws Refusal if RocketMQ consumers use the group at this broker, which its coordinator may not know */
export function refuseRocketMqGroup({ broker }: GatewayParts, group: string): void {
  if (broker.clients.consumerGroup(group)?.isManaged === false)
    throw new Refusal(ErrorCode.UNKNOWN_MEMBER_ID, `group ${group} has RocketMQ members`)
}

/**
 * Registers a consumer group at this broker as a Kafka group.
 * @throws MqError groupNotExist if clients may not create it
 */
export function adoptGroup({ broker, state }: GatewayParts, group: string): void {
  if (state.kafkaGroups.hasEntry(group) && broker.groups.get(group)) return
  // RocketMQ's mqadmin finds the brokers of a group through the group's retry topic.
  ensureRetryTopic(broker.topics, broker.groups.getOrCreate(group, { expires: true }))
  state.kafkaGroups.adopt(group)
}

/**
 * Finds a topic for an offset request. A false "not found" would make consumers apply `auto.offset.reset`.
 * @throws Refusal if the topic may be in a catalogue page that has not arrived
 */
export function topicForOffsets(broker: GatewayParts['broker'], stored: string): KafkaTopic | undefined {
  const topic = topicOf(broker, stored)
  if (topic || broker.catalogue.table.log.isConsistent) return topic
  throw tryAgain(`${broker.catalogue.group} is still copying the catalogue`)
}

function readOffsets(
  parts: GatewayParts,
  group: string,
  wanted: RequestedOffsets,
  requireStable: boolean,
): FoundOffset[] {
  const { kafkaOffsets, producerTransactions } = parts.state
  const topic = topicWithSameId(parts, wanted)
  return wanted.partitions.flatMap((partition): FoundOffset | [] => {
    const queue = { topic: wanted.topic, queueId: topic?.queueOf(partition) ?? -1 }
    if (queue.queueId < 0) return []
    if (requireStable && producerTransactions.pendingOffsets.has(group, queue))
      return { partition, ...NO_COMMIT, errorCode: ErrorCode.UNSTABLE_OFFSET_COMMIT }
    const commit = kafkaOffsets.committed(group, queue)
    if (!commit) return []
    const { leaderEpoch = -1, metadata } = commit
    return { partition, offset: exactOffsetOf(commit), leaderEpoch, metadata, errorCode: ErrorCode.NONE }
  })
}

function* committedPartitionsOf({ broker }: GatewayParts, group: string): Generator<RequestedOffsets> {
  for (const name of broker.offsets.topicsOf(group)) {
    const [topic, state] = [topicForOffsets(broker, name), broker.offsets.find(group, name)]
    if (!topic?.local || !state || !isVisible(topic.local)) continue
    const queueIds = [...state.offsets.keys()].filter((queueId) => state.get(queueId) !== undefined)
    yield {
      topic: name,
      topicId: topic.id,
      partitions: queueIds.map((queueId) => topic.partitionOf(queueId)),
    }
  }
}

function topicWithSameId(
  { broker }: GatewayParts,
  meant: { topic: string; topicId: string },
): KafkaTopic | undefined {
  const topic = topicForOffsets(broker, meant.topic)
  return topic?.id === meant.topicId ? topic : undefined
}
