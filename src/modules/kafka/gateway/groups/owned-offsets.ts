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
import { defineQuestion, tryAgain } from './owner-questions.ts'

const commit = { partition: int32, offset: exactInt64, leaderEpoch: int32, metadata: string }
/** Topics have their stored names. The id tells a topic from a deleted one of that name. */
const change = struct({ topic: string, topicId: string, ...commit })
const wanted = struct({ topic: string, topicId: string, partitions: array(int32) })
const found = struct({ ...commit, errorCode: int16 })
const foundTopic = struct({ topic: string, partitions: array(found) })

export type OffsetChange = ValueOf<typeof change>
export type WantedOffsets = ValueOf<typeof wanted>
export type FoundOffset = ValueOf<typeof found>
export type FoundOffsets = ValueOf<typeof foundTopic>

/** As a change, it deletes the offset. */
export const NO_COMMIT = { offset: -1, leaderEpoch: -1, metadata: '' } as const

/** The answer has an error code for each change. */
export const CHANGE_OFFSETS = defineQuestion({
  name: 'change offsets',
  ask: array(change),
  answer: array(int16),
})

/** No list of topics means all. The answer leaves out partitions without an offset. */
export const READ_OFFSETS = defineQuestion({
  name: 'read offsets',
  ask: struct({ requireStable: bool, topics: nullable(array(wanted)) }),
  answer: array(foundTopic),
})

export function serveOffsets(parts: GatewayParts, owners: OwnerLinks): void {
  owners.serve(CHANGE_OFFSETS, (group, changes) => {
    refuseRocketMqGroup(parts, group)
    if (changes.some(({ offset }) => offset !== NO_COMMIT.offset)) adoptGroup(parts, group)
    let topic: KafkaTopic | undefined
    return changes.map((each) => {
      if (topic?.name !== each.topic) topic = meantTopic(parts, each)
      const queue = { topic: each.topic, queueId: topic?.queueOf(each.partition) ?? -1 }
      if (queue.queueId < 0) return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
      if (!parts.broker.metadata.hasRoom) return ErrorCode.COORDINATOR_NOT_AVAILABLE
      if (!hasRoom(parts, group, queue, each)) return ErrorCode.POLICY_VIOLATION
      parts.state.kafkaOffsets.commit(group, queue, each)
      parts.state.offsetReplaced(group, queue)
      return ErrorCode.NONE
    })
  })
  owners.serve(READ_OFFSETS, async (group, { requireStable, topics }) => {
    const slices = new WorkSlices(parts.broker.host.clock, 4096)
    const all: FoundOffsets[] = []
    for (const each of topics ?? committedBy(parts, group)) {
      if (slices.isDue(1 + each.partitions.length)) await slices.pause()
      all.push({ topic: each.topic, partitions: readOffsets(parts, group, each, requireStable) })
    }
    return all
  })
}

function hasRoom(
  { broker, state }: GatewayParts,
  group: string,
  queue: TopicQueue,
  change: OffsetChange,
): boolean {
  try {
    if (change.offset !== NO_COMMIT.offset) broker.offsets.forUse(group, queue.topic)
    state.kafkaOffsets.admit(group, queue, change.metadata)
    return true
  } catch (error) {
    if (error instanceof MqError && error.kind === 'outOfMemory') return false
    throw error
  }
}

/** @throws Refusal if RocketMQ consumers use a group at this broker. They need not know its coordinator */
export function refuseRocketMqGroup({ broker }: GatewayParts, group: string): void {
  if (broker.clients.consumerGroup(group)?.isManaged === false)
    throw new Refusal(ErrorCode.UNKNOWN_MEMBER_ID, `group ${group} has RocketMQ members`)
}

/**
 * Makes a group known at this broker as one of Kafka clients.
 * @throws MqError groupNotExist if clients may not create it
 */
export function adoptGroup({ broker, state }: GatewayParts, group: string): void {
  if (state.kafkaGroups.knows(group) && broker.groups.get(group)) return
  // mqadmin finds the brokers of a group by this topic
  ensureRetryTopic(broker.topics, broker.groups.forUse(group, { expires: true }))
  state.kafkaGroups.adopt(group)
}

/**
 * Like `topicOf`. Consumers of a topic that seems to have no offsets would apply `auto.offset.reset`.
 * @throws Refusal if it may be in a page of the catalogue that has not arrived
 */
export function topicForOffsets(broker: GatewayParts['broker'], stored: string): KafkaTopic | undefined {
  const topic = topicOf(broker, stored)
  if (topic || broker.catalogue.table.log.isWhole) return topic
  throw tryAgain(`${broker.catalogue.group} is still copying the catalogue`)
}

function readOffsets(
  parts: GatewayParts,
  group: string,
  wanted: WantedOffsets,
  requireStable: boolean,
): FoundOffset[] {
  const { kafkaOffsets, producerTransactions } = parts.state
  const topic = meantTopic(parts, wanted)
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

function* committedBy({ broker }: GatewayParts, group: string): Generator<WantedOffsets> {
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

function meantTopic(
  { broker }: GatewayParts,
  meant: { topic: string; topicId: string },
): KafkaTopic | undefined {
  const topic = topicForOffsets(broker, meant.topic)
  return topic?.id === meant.topicId ? topic : undefined
}
