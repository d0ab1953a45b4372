import type { Action } from '../../../auth/policy.ts'
import type { Topic } from '../../../broker/metadata/topic-table.ts'
import { errorIn, groupSubject, offsetsText, topicSubject } from '../audit/audit-items.ts'
import { type AnyHandler, defineHandler, type KafkaCaller } from '../call.ts'
import { defineApi } from '../codec/api.ts'
import { ErrorCode } from '../codec/error-code.ts'
import {
  array,
  between,
  int16,
  int32,
  int64,
  nullable,
  since,
  string,
  struct,
  withDefault,
} from '../codec/schema.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { findTopic, isTopic } from '../partitions.ts'
import { Refusal } from '../refusal.ts'
import { CONSUMER } from './consumer-protocol.ts'
import { requireGroup } from './group-access.ts'
import type { GroupCoordinator } from './group-coordinator.ts'

/** Kafka's tools have the default client id of Java's admin client. Other commits are the work of applications. */
const TOOL_PREFIX = 'adminclient-'

/** Kafka's offset.metadata.max.bytes, which it also compares with the number of characters. */
export const OFFSET_METADATA_LENGTH_MAX = 4096

const COMMITS: readonly Action[] = ['Sub', 'Update']

const topicErrors = array(
  struct({ name: string, partitions: array(struct({ partition: int32, errorCode: int16 })) }),
)

export const OffsetCommit = defineApi({
  key: 8,
  name: 'OffsetCommit',
  // sarama up to 1.38 sends version 1 to any broker
  versionMin: 1,
  versionMax: 9,
  flexibleSince: 8,
  request: struct({
    groupId: string,
    generation: withDefault(int32, -1),
    memberId: string,
    instanceId: since(7, nullable(string)),
    retentionTimeMs: between(2, 4, withDefault(int64, -1)),
    topics: array(
      struct({
        name: string,
        partitions: array(
          struct({
            partition: int32,
            offset: int64,
            commitTimeMs: between(1, 1, withDefault(int64, -1)),
            leaderEpoch: since(6, withDefault(int32, -1)),
            metadata: nullable(string),
          }),
        ),
      }),
    ),
  }),
  response: struct({ throttleTimeMs: since(3, int32), topics: topicErrors }),
})

export const OffsetDelete = defineApi({
  key: 47,
  name: 'OffsetDelete',
  versionMin: 0,
  versionMax: 0,
  request: struct({
    groupId: string,
    topics: array(struct({ name: string, partitions: array(struct({ partition: int32 })) })),
  }),
  response: struct({ errorCode: int16, throttleTimeMs: int32, topics: topicErrors }),
})

interface Named<Item> {
  readonly name: string
  readonly partitions: readonly Item[]
}

interface Outcome {
  readonly partition: number
  readonly errorCode: number
}

export function offsetCommitHandler(parts: GatewayParts, coordinator: GroupCoordinator): AnyHandler {
  const { kafkaOffsets, producerTransactions } = parts.state
  return defineHandler({
    api: OffsetCommit,
    role: 'coordinator',
    permissions: 'perItem',
    audit: ({ groupId, topics }, response, clientId) =>
      (clientId.startsWith(TOOL_PREFIX) ? topics : []).map(({ name, partitions }, index) => ({
        subjects: [topicSubject(name), groupSubject(groupId)],
        errorCode: errorIn(response.topics?.[index]),
        details: [offsetsText(partitions)],
      })),
    isRepeated: true,
    handle: (request, call) => {
      const group = requireGroup(call, request.groupId, COMMITS)
      const error = coordinator.checkCommit(group, request, false)
      if (error !== 'NONE') throw new Refusal(ErrorCode[error], error)
      const topics = changeEach(
        parts,
        call,
        request.topics,
        ({ name: topic }, { leaderEpoch, metadata, offset, partition }) => {
          if ((metadata?.length ?? 0) > OFFSET_METADATA_LENGTH_MAX) return ErrorCode.OFFSET_METADATA_TOO_LARGE
          const queue = { topic, queueId: partition }
          kafkaOffsets.commit(group, queue, { offset, leaderEpoch, metadata: metadata ?? '' })
          producerTransactions.offsetReplaced(group, queue)
          return ErrorCode.NONE
        },
      )
      return { topics }
    },
    refuse: ({ topics }, { errorCode }) => ({
      topics: topics.map(({ name, partitions }) => ({
        name,
        partitions: partitions.map(({ partition }) => ({ partition, errorCode })),
      })),
    }),
  })
}

export function offsetDeleteHandler(parts: GatewayParts, coordinator: GroupCoordinator): AnyHandler {
  const { groups } = parts.broker
  const { kafkaOffsets, producerTransactions } = parts.state
  return defineHandler({
    api: OffsetDelete,
    role: 'coordinator',
    permissions: 'perItem',
    audit: ({ groupId, topics }, response) =>
      topics.map(({ name, partitions }, index) => ({
        subjects: [topicSubject(name), groupSubject(groupId)],
        errorCode: response.errorCode || errorIn(response.topics?.[index]),
        details: [`partitions=${partitions.map(({ partition }) => partition).join()}`],
      })),
    handle: (request, call) => {
      const name = requireGroup(call, request.groupId, ['Delete'])
      if (!groups.get(name)) return { errorCode: ErrorCode.GROUP_ID_NOT_FOUND }
      const group = coordinator.groupOf(name)
      if (coordinator.hasRocketMqMembers(name) || (group && group.protocolType !== CONSUMER))
        return { errorCode: ErrorCode.NON_EMPTY_GROUP }
      const subscribed = new Set(group?.members.all.flatMap(({ declared }) => declared.topics))
      const topics = changeEach(parts, call, request.topics, ({ name: topic }, { partition }) => {
        if (subscribed.has(topic)) return ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC
        const queue = { topic, queueId: partition }
        kafkaOffsets.forget(name, queue)
        producerTransactions.offsetReplaced(name, queue)
        return ErrorCode.NONE
      })
      return { topics }
    },
    refuse: (_, { errorCode }) => ({ errorCode }),
  })
}

/** @param change gets the partitions that exist and whose offsets the caller may change. Returns an error code */
function changeEach<Item extends { readonly partition: number }>(
  parts: GatewayParts,
  caller: KafkaCaller,
  topics: readonly Named<Item>[],
  change: (topic: Topic, item: Item) => number,
): Named<Outcome>[] {
  return topics.map(({ name, partitions }) => {
    const found = caller.mayUseTopic(name, COMMITS) ? findTopic(parts, name) : undefined
    const codeOf = (item: Item): number => {
      if (!found) return ErrorCode.TOPIC_AUTHORIZATION_FAILED
      const local = isTopic(found) && found.has(item.partition) && found.local
      return local ? change(local, item) : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    }
    return {
      name,
      partitions: partitions.map((item) => ({ partition: item.partition, errorCode: codeOf(item) })),
    }
  })
}
