import type { Action } from '../../../../auth/policy.ts'
import { groupSubject, offsetsText, topicErrorCodeOf, topicSubject } from '../audit/audit-items.ts'
import { type AnyHandler, defineHandler, type KafkaCaller } from '../call.ts'
import { defineApi } from '../codec/api.ts'
import { ErrorCode } from '../codec/error-code.ts'
import {
  array,
  between,
  exactInt64,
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
import type { KafkaTopic } from '../kafka-topic.ts'
import { findTopic, isTopic } from '../partitions.ts'
import { Refusal } from '../refusal.ts'
import { CONSUMER_PROTOCOL_TYPE } from './consumer-protocol.ts'
import { requireGroup } from './group-access.ts'
import type { GroupCoordinator } from './group-coordinator.ts'
import { CHANGE_OFFSETS, NO_COMMIT, type OffsetChange } from './owned-offsets.ts'
import { andThen, type OwnerLinks } from './owner-links.ts'

/** The default client id prefix of Java's admin client. Only offset commits with this prefix go to the audit log. */
const TOOL_PREFIX = 'adminclient-'

/** Kafka's offset.metadata.max.bytes. Like Kafka, this broker compares it with the number of characters. */
export const OFFSET_METADATA_LENGTH_MAX = 4096

export const COMMIT_ACTIONS: readonly Action[] = ['Sub', 'Update']

const topicErrors = array(
  struct({ name: string, partitions: array(struct({ partition: int32, errorCode: int16 })) }),
)

export const OffsetCommit = defineApi({
  key: 8,
  name: 'OffsetCommit',
  // Version 1 is supported, because sarama up to 1.38 sends it to any broker.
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
            offset: exactInt64,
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

interface TopicItems<Item> {
  readonly name: string
  readonly partitions: readonly Item[]
}

interface PartitionOutcome {
  readonly partition: number
  errorCode: number
}

interface OffsetChangeResponse {
  readonly topics: readonly TopicItems<PartitionOutcome>[]
}

export function offsetCommitHandler(parts: GatewayParts, coordinator: GroupCoordinator): AnyHandler {
  return defineHandler({
    api: OffsetCommit,
    role: 'coordinator',
    permissions: 'perItem',
    audit: ({ groupId, topics }, response, clientId) =>
      (clientId.startsWith(TOOL_PREFIX) ? topics : []).map(({ name, partitions }, index) => ({
        subjects: [topicSubject(name), groupSubject(groupId)],
        errorCode: topicErrorCodeOf(response.topics?.[index]),
        details: [offsetsText(partitions)],
      })),
    isRepeated: true,
    handle: (request, call) => {
      const group = requireGroup(call, request.groupId, COMMIT_ACTIONS)
      const commit = (): OffsetChangeResponse | Promise<OffsetChangeResponse> => {
        const error = coordinator.checkCommit(group, request, false)
        if (error !== 'NONE') throw new Refusal(ErrorCode[error], error)
        const changes = new OffsetChanges(
          parts,
          call,
          request.topics,
          (_, { leaderEpoch, metadata, offset }) =>
            (metadata?.length ?? 0) > OFFSET_METADATA_LENGTH_MAX
              ? ErrorCode.OFFSET_METADATA_TOO_LARGE
              : { offset, leaderEpoch, metadata: metadata ?? '' },
        )
        // Register the group here even without a local queue, because its coordinator must be able to expire it.
        if (!changes.isEmpty && parts.broker.groups.get(group)) parts.state.kafkaGroups.adopt(group)
        return changes.send(coordinator.owners, group)
      }
      return coordinator.exists(group) ? commit() : coordinator.withRemotePresence(group, commit)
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
  return defineHandler({
    api: OffsetDelete,
    role: 'coordinator',
    permissions: 'perItem',
    audit: ({ groupId, topics }, response) =>
      topics.map(({ name, partitions }, index) => ({
        subjects: [topicSubject(name), groupSubject(groupId)],
        errorCode: response.errorCode || topicErrorCodeOf(response.topics?.[index]),
        details: [`partitions=${partitions.map(({ partition }) => partition).join()}`],
      })),
    handle: (request, call) => {
      const name = requireGroup(call, request.groupId, ['Delete'])
      return coordinator.withRemotePresence<OffsetChangeResponse | { errorCode: number }>(name, () => {
        if (!coordinator.exists(name)) return { errorCode: ErrorCode.GROUP_ID_NOT_FOUND }
        const group = coordinator.groupOf(name)
        if (coordinator.hasRocketMqMembers(name) || (group && group.protocolType !== CONSUMER_PROTOCOL_TYPE))
          return { errorCode: ErrorCode.NON_EMPTY_GROUP }
        const subscribed = new Set(group?.members.all.flatMap(({ declared }) => declared.topics))
        return new OffsetChanges(parts, call, request.topics, (topic) =>
          subscribed.has(topic) ? ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC : NO_COMMIT,
        ).send(coordinator.owners, name)
      })
    },
    refuse: (_, { errorCode }) => ({ errorCode }),
  })
}

/** Returns the new offset or an error code. Called for each existing partition that the caller may change. */
type OffsetDecider<Item> = (topic: string, item: Item) => Pick<OffsetChange, keyof typeof NO_COMMIT> | number

/** The offset changes of one request, split by the broker group that has their queues. */
export class OffsetChanges<Item extends { readonly partition: number }> {
  readonly #response: OffsetChangeResponse
  readonly #byOwner = new Map<string, (OffsetChange & PartitionOutcome)[]>()

  constructor(
    parts: GatewayParts,
    caller: KafkaCaller,
    asked: readonly TopicItems<Item>[],
    decide: OffsetDecider<Item>,
  ) {
    const retryCode = ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
    const topics = asked.map(({ name, partitions }) => {
      const found = caller.mayUseTopic(name, COMMIT_ACTIONS) ? findTopic(parts, name, retryCode) : undefined
      if (found && isTopic(found)) return { name, partitions: this.#add(found, partitions, decide) }
      if (found?.errorCode === retryCode) throw new Refusal(retryCode, found.errorMessage)
      const errorCode = found ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : ErrorCode.TOPIC_AUTHORIZATION_FAILED
      return { name, partitions: partitions.map(({ partition }) => ({ partition, errorCode })) }
    })
    this.#response = { topics }
  }

  get isEmpty(): boolean {
    return this.#byOwner.size === 0
  }

  /** Sends the changes. If one broker group fails, the whole request fails, so that no client assumes success. */
  send(owners: OwnerLinks, group: string): OffsetChangeResponse | Promise<OffsetChangeResponse> {
    if (this.isEmpty) return this.#response
    return andThen(owners.askEach(CHANGE_OFFSETS, group, this.#byOwner), (answers) => {
      for (const [owner, changes] of [...this.#byOwner.values()].entries())
        for (const [at, change] of changes.entries())
          change.errorCode = answers[owner]?.[at] ?? ErrorCode.UNKNOWN_SERVER_ERROR
      return this.#response
    })
  }

  #add(found: KafkaTopic, items: readonly Item[], decide: OffsetDecider<Item>): PartitionOutcome[] {
    const { id: topicId, name: topic } = found
    return items.map((item) => {
      const { partition } = item
      const owner = found.placeOf(partition)?.group
      if (owner === undefined) return { partition, errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION }
      const decided = decide(topic, item)
      if (typeof decided === 'number') return { partition, errorCode: decided }
      const { leaderEpoch, metadata, offset } = decided
      const change = { topic, topicId, partition, offset, leaderEpoch, metadata, errorCode: ErrorCode.NONE }
      if (!this.#byOwner.get(owner)?.push(change)) this.#byOwner.set(owner, [change])
      return change
    })
  }
}
