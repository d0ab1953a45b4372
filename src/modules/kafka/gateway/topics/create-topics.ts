import { highestOf } from '../../../../base/lists.ts'
import { topicChange } from '../../../../broker/admin/definitions.ts'
import { newKafkaTopicSettings } from '../../../../broker/retention/topic-rules.ts'
import { withLocalMark } from '../../../../broker/tables/tier/local-topics.ts'
import { TOPIC_QUEUES_MAX, topicConfig } from '../../../../protocol/model/topic-config.ts'
import { storedTopicOf, storedTopicsOf } from '../../model/names.ts'
import { configText, topicSubject } from '../audit/audit-items.ts'
import { type AnyHandler, defineHandler, type KafkaCaller } from '../call.ts'
import { groupsWithPort } from '../cluster/cluster-join.ts'
import { defineApi, type RequestOf, type ResponseOf } from '../codec/api.ts'
import { encode, orEncoded } from '../codec/encoded.ts'
import { ErrorCode } from '../codec/error-code.ts'
import {
  array,
  bool,
  type Draft,
  int8,
  int16,
  int32,
  nullable,
  since,
  string,
  struct,
  uuid,
  withDefault,
} from '../codec/schema.ts'
import { resultsOf } from '../item-results.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { topicOf } from '../kafka-topic.ts'
import { findTopic, isTopic } from '../partitions.ts'
import { Refusal } from '../refusal.ts'
import { topicIdOf } from '../topic-ids.ts'
import {
  checkChangeable,
  createTopicEditor,
  deadlineOf,
  requireTopic,
  requireTopicPermission,
  type TopicEditor,
} from './each-item.ts'
import { assignedGroups, copiesOf, groupsWithCopies } from './layouts.ts'
import { allConfigsOf, checkConfigsSupported, checkedConfigs } from './topic-configs.ts'

const createdTopic = struct({
  name: string,
  topicId: since(7, uuid),
  errorCode: int16,
  errorMessage: since(1, nullable(string)),
  partitionCount: since(5, withDefault(int32, -1)),
  replicationFactor: since(5, withDefault(int16, -1)),
  // This list is never null, because Java's admin client would fail on null.
  configs: since(
    5,
    array(
      struct({
        name: string,
        value: nullable(string),
        isReadOnly: bool,
        source: int8,
        isSensitive: bool,
      }),
    ),
  ),
})

export const CreateTopics = defineApi({
  key: 19,
  name: 'CreateTopics',
  versionMin: 0,
  versionMax: 7,
  flexibleSince: 5,
  request: struct({
    topics: array(
      struct({
        name: string,
        partitionCount: withDefault(int32, -1),
        replicationFactor: withDefault(int16, -1),
        assignments: array(struct({ partition: int32, brokerIds: array(int32) })),
        configs: array(struct({ name: string, value: nullable(string) })),
      }),
    ),
    timeoutMs: int32,
    validateOnly: since(1, bool),
  }),
  response: struct({
    throttleTimeMs: since(2, int32),
    topics: array(orEncoded(createdTopic)),
  }),
})

export const CreatePartitions = defineApi({
  key: 37,
  name: 'CreatePartitions',
  versionMin: 0,
  versionMax: 3,
  flexibleSince: 2,
  request: struct({
    topics: array(
      struct({
        name: string,
        count: int32,
        assignments: nullable(array(struct({ brokerIds: array(int32) }))),
      }),
    ),
    timeoutMs: int32,
    validateOnly: bool,
  }),
  response: struct({
    throttleTimeMs: int32,
    topics: array(struct({ name: string, errorCode: int16, errorMessage: nullable(string) })),
  }),
})

type RequestedTopic = RequestOf<typeof CreateTopics>['topics'][number]
type CreatedTopic = Draft<ResponseOf<typeof CreateTopics>['topics'][number]>

const USUAL_COPIES = 3

const BY_NAME = { keyOf: ({ name }: { readonly name: string }) => name }

export function createTopicsHandler(parts: GatewayParts): AnyHandler {
  return defineHandler({
    api: CreateTopics,
    role: 'controller',
    permissions: 'perItem',
    audit: ({ topics, validateOnly }, response) =>
      (validateOnly ? [] : distinctTopics(topics).topics).map(({ configs, name, partitionCount }, index) => ({
        subjects: [topicSubject(name)],
        errorCode: response.topics?.[index]?.errorCode,
        details: [
          ...(partitionCount > 0 ? [`partitions=${partitionCount}`] : []),
          ...configs.map((config) => configText(config)),
        ],
      })),
    handle: async ({ topics: all, timeoutMs, validateOnly }, call) => {
      const put = createTopicEditor(parts, 'broker', deadlineOf(parts, timeoutMs))
      const { repeated, topics } = distinctTopics(all)
      await parts.cluster.lookUp?.(storedTopicsOf(topics.map(({ name }) => name)))
      const results = await resultsOf(
        parts,
        topics,
        async (wanted) => {
          if (repeated.has(wanted.name))
            throw new Refusal(ErrorCode.INVALID_REQUEST, 'the request names this topic more than once')
          return encode(
            CreateTopics,
            call.version,
            createdTopic,
            await create(parts, wanted, validateOnly ? undefined : put, call),
          )
        },
        BY_NAME,
      )
      return { topics: topics.map(({ name }, index) => ({ name, ...results[index] })) }
    },
    refuse: ({ topics }, error) => ({ topics: topics.map(({ name }) => ({ name, ...error })) }),
  })
}

export function createPartitionsHandler(parts: GatewayParts): AnyHandler {
  return defineHandler({
    api: CreatePartitions,
    role: 'controller',
    permissions: 'perItem',
    audit: ({ topics, validateOnly }, response) =>
      (validateOnly ? [] : topics).map(({ count, name }, index) => ({
        subjects: [topicSubject(name)],
        errorCode: response.topics?.[index]?.errorCode,
        details: [`partitions=${count}`],
      })),
    handle: async ({ topics, timeoutMs, validateOnly }, call) => {
      const put = createTopicEditor(parts, 'cluster', deadlineOf(parts, timeoutMs))
      await parts.cluster.lookUp?.([])
      const errors = await resultsOf(
        parts,
        topics,
        async ({ assignments, count, name }): Promise<undefined> => {
          requireTopicPermission(call, name, ['Update'])
          const topic = requireTopic(parts, name)
          checkChangeable(parts, topic.name)
          checkPartitionCount(count)
          checkGrowth(name, topic.count, count)
          const layout = {
            count,
            // Allow only broker groups with at least as many replicas as the topic's existing partitions have.
            groups: [...topic.groups, ...groupsWithCopies(parts, copiesOf(parts, topic.groups))],
            assigned: assignedGroups(parts, assignments ?? [], count - topic.count),
            hasWholeBatches: parts.state.topicForms.wasCreatedWhole(topic.name),
          }
          if (validateOnly) return
          await put(
            topicChange(
              topic.name,
              ({ config }) => {
                checkGrowth(name, topicOf(parts.broker, topic.name)?.count ?? 0, count)
                return { config: { ...config, readQueueNums: count, writeQueueNums: count } }
              },
              layout,
            ),
          )
        },
        BY_NAME,
      )
      return { topics: topics.map(({ name }, index) => ({ name, ...errors[index] })) }
    },
    refuse: ({ topics }, error) => ({ topics: topics.map(({ name }) => ({ name, ...error })) }),
  })
}

/** Removes repeated topic names from a request. As in Kafka, such a name gets one entry in the response. */
function distinctTopics(all: readonly RequestedTopic[]): { topics: RequestedTopic[]; repeated: Set<string> } {
  const [byName, repeated] = [new Map<string, RequestedTopic>(), new Set<string>()]
  for (const wanted of all) {
    if (byName.has(wanted.name)) repeated.add(wanted.name)
    else byName.set(wanted.name, wanted)
  }
  return { topics: [...byName.values()], repeated }
}

/** Validates and creates one topic. @param put writes the topic; undefined if the request only validates */
async function create(
  parts: GatewayParts,
  wanted: RequestedTopic,
  put: TopicEditor | undefined,
  caller: KafkaCaller,
): Promise<CreatedTopic> {
  const { broker, settings, state } = parts
  const { name } = wanted
  requireTopicPermission(caller, name, ['Create'])
  // Treat an incomplete catalogue as "not found": the creation itself waits for the complete catalogue.
  const found = findTopic(parts, name, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  if (isTopic(found)) throw alreadyExists(name)
  if (found.errorCode !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    throw new Refusal(found.errorCode, found.errorMessage)
  const stored = storedTopicOf(name) as string
  broker.topics.checkName(stored)
  checkChangeable(parts, stored)
  const partitionCount = requestedPartitionCount(parts, wanted)
  const factor = wanted.assignments[0]?.brokerIds.length ?? wanted.replicationFactor
  const groups = groupsFor(parts, factor)
  const assignments = wanted.assignments.toSorted((one, other) => one.partition - other.partition)
  const assigned = assignedGroups(parts, assignments, partitionCount)
  const replicationFactor = copiesOf(parts, assigned ?? groups)
  const none = new Map<string, string>()
  const given = newKafkaTopicSettings(broker.store.features, checkedConfigs(wanted.configs))
  const own = withLocalMark(broker.store, given, { before: none, seen: none })
  checkConfigsSupported(parts, own)
  const errorMessage =
    replicationFactor < factor
      ? `topic ${name} has the replication factor ${replicationFactor} instead of ${factor}: a partition is copied only within its broker group`
      : null
  const created = { name, partitionCount, replicationFactor, errorMessage, configs: allConfigsOf(parts, own) }
  if (!put) return created
  const config = topicConfig(stored, { readQueueNums: partitionCount, writeQueueNums: partitionCount })
  const hasWholeBatches = state.topicForms.isWholeWhenCreated(own, settings)
  await put({
    name: stored,
    next: (present) => {
      if (present.config) throw alreadyExists(name)
      return { config, configs: own }
    },
    layout: { count: partitionCount, groups, assigned, hasWholeBatches },
  })
  state.topicCreated(stored, settings)
  if (errorMessage)
    parts.log.warn({ reason: errorMessage }, 'a Kafka client has asked for more copies than a topic gets')
  return { ...created, topicId: topicIdOf(parts, requireTopic(parts, name)) }
}

function alreadyExists(name: string): Refusal {
  return new Refusal(ErrorCode.TOPIC_ALREADY_EXISTS, `topic ${name} already exists`)
}

function checkGrowth(name: string, now: number, count: number): void {
  if (count <= now)
    throw new Refusal(
      ErrorCode.INVALID_PARTITIONS,
      `topic ${name} has ${now} partitions already: ask for more`,
    )
}

function requestedPartitionCount(
  { settings }: GatewayParts,
  { assignments, partitionCount }: RequestedTopic,
): number {
  if (assignments.length > 0 && partitionCount !== -1)
    throw new Refusal(ErrorCode.INVALID_REQUEST, 'give a number of partitions or their assignments, not both')
  const count = assignments.length || (partitionCount === -1 ? settings.kafkaNumPartitions : partitionCount)
  checkPartitionCount(count)
  return count
}

function checkPartitionCount(count: number): void {
  if (count < 1 || count > TOPIC_QUEUES_MAX)
    throw new Refusal(
      ErrorCode.INVALID_PARTITIONS,
      `a topic has 1 to ${TOPIC_QUEUES_MAX} partitions, got ${count}`,
    )
}

/** The broker groups that may get a new topic: those with `factor` replicas, or fewer only if none has so many. */
function groupsFor(parts: GatewayParts, factor: number): readonly string[] {
  const groups = groupsWithPort(parts)
  const copies = groups.map((group) => copiesOf(parts, [group]))
  const copiesMax = highestOf(copies)
  const { cluster } = parts
  // Count each broker group that is down as one host, because it may have a host of its own.
  const downCount = groups.filter((group) => cluster.viewOf(group).nodes.length === 0).length
  const hostCount = new Set(cluster.nodes.map(({ host }) => host)).size + downCount
  // Programs set the replication factor to the broker count, so accept fewer replicas: one per host, or three.
  const isEnough = copiesMax >= Math.min(hostCount, USUAL_COPIES)
  const factorMax = isEnough ? copies.reduce((sum, count) => sum + count, 0) : copiesMax
  if (factor === -1 || (factor >= 1 && factor <= factorMax))
    return groupsWithCopies(parts, Math.min(factor, copiesMax))
  throw new Refusal(
    ErrorCode.INVALID_REPLICATION_FACTOR,
    `the replication factor must be -1, or positive and at most the number of brokers (${factorMax})${isEnough ? '' : ' of one group'}; got ${factor}`,
  )
}
