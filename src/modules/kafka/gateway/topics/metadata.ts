import type { Action } from '../../../../auth/policy.ts'
import { MqError, messageOf } from '../../../../base/errors.ts'
import { WorkSlices } from '../../../../base/work-slices.ts'
import { newKafkaTopicSettings } from '../../../../broker/retention/topic-rules.ts'
import { TopicPending } from '../../../../broker/tables/metadata/topic-pending.ts'
import { pinOf } from '../../../../protocol/catalogue/pins.ts'
import type { KafkaNode } from '../../../../protocol/model/kafka-nodes.ts'
import { isRetryTopic } from '../../../../protocol/model/names.ts'
import { kafkaTopicOf, storedTopicOf, storedTopicsOf } from '../../model/names.ts'
import {
  AclOperation,
  authorizedOperations,
  clusterOperationsOf,
  type OperationTable,
  operationsIn,
} from '../authorized-operations.ts'
import { type AnyHandler, defineHandler, type KafkaCaller } from '../call.ts'
import { groupsWithPort } from '../cluster/cluster-join.ts'
import { defineApi, type RequestOf, type ResponseOf } from '../codec/api.ts'
import { type Encoded, encode, orEncoded } from '../codec/encoded.ts'
import { ErrorCode } from '../codec/error-code.ts'
import {
  array,
  between,
  bool,
  type Draft,
  int16,
  int32,
  nullable,
  since,
  string,
  struct,
  uuid,
  type ValueOf,
  withDefault,
} from '../codec/schema.ts'
import type { GatewayParts, GroupView, KafkaCluster } from '../kafka-parts.ts'
import { type KafkaTopic, topicNamesOf, topicOf } from '../kafka-topic.ts'
import { findTopic, isTopic, isVisible } from '../partitions.ts'
import { indexingIds, nameWithId, topicIdOf } from '../topic-ids.ts'
import { controllerIdOf, leaderIdOf, nodeFor, replicaIdsOf } from './cluster-calls.ts'
import { clusterIdOf } from './cluster-id.ts'
import { isManagedPerGroup } from './each-item.ts'
import { nameIn, type TopicReference } from './topic-reference.ts'

/** The policy actions of which any one lets a user see a topic. */
export const TOPIC_VISIBILITY_ACTIONS: readonly Action[] = [
  'Pub',
  'Sub',
  'Get',
  'List',
  'Create',
  'Update',
  'Delete',
]

const OPERATIONS: OperationTable = [
  [AclOperation.READ, ['Sub']],
  [AclOperation.WRITE, ['Pub']],
  [AclOperation.CREATE, ['Create']],
  [AclOperation.DELETE, ['Delete']],
  [AclOperation.ALTER | AclOperation.ALTER_CONFIGS, ['Update']],
  [AclOperation.DESCRIBE | AclOperation.DESCRIBE_CONFIGS, TOPIC_VISIBILITY_ACTIONS],
]

const MAY_CREATE_SINCE = 4

/** How long Metadata waits for topic creation. It is short, because it blocks the connection, and clients retry. */
const CREATION_MS_MAX = 500

const topicEntry = struct({
  errorCode: int16,
  name: nullable(string),
  topicId: since(10, uuid),
  isInternal: since(1, bool),
  partitions: array(
    struct({
      errorCode: int16,
      partition: int32,
      leaderId: int32,
      leaderEpoch: since(7, withDefault(int32, -1)),
      replicas: array(int32),
      inSyncReplicas: array(int32),
      offlineReplicas: since(5, array(int32)),
    }),
  ),
  authorizedOperations: since(8, authorizedOperations),
})

export const Metadata = defineApi({
  key: 3,
  name: 'Metadata',
  versionMin: 0,
  // librdkafka parses a response into a buffer of 4x its size, which short topic names overflow before version 10.
  versionMax: 12,
  versionMaxWithoutIds: 9,
  flexibleSince: 9,
  request: struct({
    topics: nullable(array(struct({ topicId: since(10, uuid), name: nullable(string) }))),
    mayCreate: since(MAY_CREATE_SINCE, withDefault(bool, true)),
    includeClusterOperations: between(8, 10, bool),
    includeTopicOperations: since(8, bool),
  }),
  response: struct({
    throttleTimeMs: since(3, int32),
    brokers: array(struct({ id: int32, host: string, port: int32, rack: since(1, nullable(string)) })),
    clusterId: since(2, nullable(string)),
    controllerId: since(1, withDefault(int32, -1)),
    topics: array(orEncoded(topicEntry)),
    authorizedOperations: between(8, 10, authorizedOperations),
  }),
})

type Request = RequestOf<typeof Metadata>
type Response = Draft<ResponseOf<typeof Metadata>>
type TopicMetadata = Draft<ValueOf<typeof topicEntry>>
type Partition = Draft<ValueOf<typeof topicEntry>['partitions'][number]>

const LOST_PARTITION: Partition = { errorCode: ErrorCode.LEADER_NOT_AVAILABLE, leaderId: -1 }

export function metadataHandler(parts: GatewayParts): AnyHandler {
  const { broker } = parts
  const lists = new TopicMetadataBuilder(parts)
  // Wait for the Raft commit of new topics: a lost topic is recreated with a new id, which franz-go never accepts.
  let topicsCommitted: Promise<void> | undefined
  broker.topics.follow((changed) => {
    if (parts.cluster.isLeader && changed.length > 0) topicsCommitted = broker.replication?.committed?.()
  })
  return defineHandler({
    api: Metadata,
    role: 'any',
    permissions: 'perItem',
    audit: 'none',
    skipsBarrier: true,
    // All brokers must list the same nodes: librdkafka drops a missing one, and does not retry its requests.
    prefersLeader: () => true,
    handle: async (request, call) => {
      const entries = await lists.entriesOf(request, call)
      await topicsCommitted
      return {
        ...responseOf(parts, entries, call),
        ...(isAdminBrokerListing(request, call) && {
          brokers: runningNodesOf(parts.cluster).map((node) => nodeFor(call, node)),
        }),
        ...(request.includeClusterOperations && { authorizedOperations: clusterOperationsOf(parts, call) }),
      }
    },
    refuse: ({ topics }, { errorCode }, caller) =>
      responseOf(parts, topics?.map((topic) => ({ ...topic, errorCode })) ?? [], caller),
  })
}

function responseOf(parts: GatewayParts, topics: Response['topics'], caller: KafkaCaller): Response {
  const { cluster } = parts
  const clusterId = clusterIdOf(parts) ?? null
  const brokers = cluster.nodes.map((node) => nodeFor(caller, node))
  return { brokers, clusterId, controllerId: controllerIdOf(parts), topics }
}

/**
 * Whether this is Java's admin client asking for the broker list. That client fails if a listed broker is down, while
 * librdkafka needs such a broker listed. librdkafka is recognized by clearing `mayCreate`.
 */
function isAdminBrokerListing({ mayCreate, topics }: Request, { version }: KafkaCaller): boolean {
  return version >= MAY_CREATE_SINCE && mayCreate && topics?.length === 0
}

function runningNodesOf({ downIds = [], nodes }: KafkaCluster | GroupView): KafkaNode[] {
  return nodes.filter(({ id }) => !downIds.includes(id))
}

function withOperations(entry: TopicMetadata, caller: KafkaCaller): TopicMetadata {
  const { errorCode, name } = entry
  if (errorCode || !name) return entry
  return {
    ...entry,
    authorizedOperations: operationsIn(OPERATIONS, (anyOf) => caller.mayUseTopic(name, anyOf, true)),
  }
}

/** The Metadata fields that all partitions of one broker group share: leader, epoch and replicas. */
function leadershipOf(view: GroupView): Partition {
  const leaderId = leaderIdOf(view)
  return {
    errorCode: leaderId < 0 ? ErrorCode.LEADER_NOT_AVAILABLE : ErrorCode.NONE,
    leaderId,
    // Send no epoch while there is no leader: librdkafka 2.6 ignores a leader that returns with the same epoch.
    leaderEpoch: leaderId < 0 ? -1 : view.leaderEpoch,
    replicas: replicaIdsOf(view),
    inSyncReplicas: runningNodesOf(view)
      .filter(({ isInSync }) => isInSync)
      .map(({ id }) => id),
    offlineReplicas: view.downIds,
  }
}

/** Builds the topic entries of a Metadata response over several turns, because a client may ask for all. */
class TopicMetadataBuilder {
  readonly #parts: GatewayParts

  constructor(parts: GatewayParts) {
    this.#parts = parts
  }

  async entriesOf(
    { includeTopicOperations, mayCreate, topics }: Request,
    caller: KafkaCaller,
  ): Promise<Encoded[]> {
    const { broker } = this.#parts
    const { clock } = broker.host
    const slices = new WorkSlices(clock)
    const entries: Encoded[] = []
    const add = async (entry: TopicMetadata | undefined): Promise<void> => {
      const shown = entry && includeTopicOperations ? withOperations(entry, caller) : entry
      if (shown) entries.push(encode(Metadata, caller.version, topicEntry, shown))
      if (slices.isDue(1 + (entry?.partitions?.length ?? 0))) await slices.pause()
    }
    if (topics === null || (topics.length === 0 && caller.version === 0)) {
      const all = topicNamesOf(broker).filter((name) => !broker.topics.isSystem(name) && !isRetryTopic(name))
      await this.#prepare(all, slices)
      for (const stored of all) await add(this.#entryForListing(stored, caller))
      return entries
    }
    const names = new Set<string>()
    const byId = new Map<string, TopicReference>()
    for (const topic of topics) {
      const name = nameIn(topic)
      if (name !== undefined) names.add(name)
      else byId.set(topic.topicId.toString('hex'), topic)
      if (slices.isDue()) await slices.pause()
    }
    if (byId.size > 0) await indexingIds(this.#parts)
    const identified = [...byId.values()].map(({ topicId }) => nameWithId(this.#parts, topicId))
    await this.#prepare([...storedTopicsOf([...names, ...identified])], slices)
    for (const reference of byId.values()) {
      const entry = this.#entryById(reference, caller)
      if (entry.name) names.delete(entry.name)
      await add(entry)
    }
    for await (const entry of this.#entriesByName(names, mayCreate, caller)) await add(entry)
    return entries
  }

  /** Finds the topics' leaders, and gives partition numbers to queues that were added without one, as by a drain. */
  async #prepare(stored: readonly string[], slices: WorkSlices): Promise<void> {
    const { broker, cluster } = this.#parts
    await cluster.lookUp?.(stored)
    const { shared } = broker.definitions
    if (!shared || !cluster.isLeader) return
    let numbering: Promise<void> | undefined
    for (const name of stored) {
      const topic = topicOf(broker, name)
      if (topic?.isNumbered === false && !cluster.isElsewhere(name))
        numbering = shared.pins.assignPartitionNumbers(name)
      if (slices.isDue(1 + (topic?.count ?? 0))) await slices.pause()
    }
    if (numbering) await broker.scope.sleep(CREATION_MS_MAX, numbering)
    await cluster.whenEpochsReached?.(stored)
  }

  async *#entriesByName(
    names: Iterable<string>,
    mayCreate: boolean,
    caller: KafkaCaller,
  ): AsyncGenerator<TopicMetadata | undefined> {
    const pending = new Map<string, Promise<unknown>>()
    for (const name of names) {
      const entry = this.#entryByName(name, caller)
      const isMissing = mayCreate && entry.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
      yield isMissing ? this.#create(name, caller, pending) : entry
    }
    if (pending.size > 0) await this.#parts.broker.scope.sleep(CREATION_MS_MAX, Promise.all(pending.values()))
    if (pending.size > 0) await this.#parts.cluster.whenEpochsReached?.([...storedTopicsOf(pending.keys())])
    for (const name of pending.keys()) yield this.#entryByName(name, caller)
  }

  /** A topic's entry in the list of all topics. Undefined if the client cannot use the topic. */
  #entryForListing(stored: string, caller: KafkaCaller): TopicMetadata | undefined {
    const { broker, cluster } = this.#parts
    const [name, topic] = [kafkaTopicOf(stored), topicOf(broker, stored)]
    if (name === undefined || !topic || !isVisible(topic)) return undefined
    if (broker.mappings.get(topic.name) || cluster.isElsewhere(topic.name)) return undefined
    return caller.mayUseTopic(name, TOPIC_VISIBILITY_ACTIONS, true)
      ? this.#describeTopic(name, topic)
      : undefined
  }

  /** The entry for a topic requested by id. An error entry does not reveal the topic's name. */
  #entryById(reference: TopicReference, caller: KafkaCaller): TopicMetadata {
    const name = nameWithId(this.#parts, reference.topicId)
    // A follower returns a retriable error, because it may not know the topic yet.
    const unknown = this.#parts.cluster.isLeader ? ErrorCode.UNKNOWN_TOPIC_ID : ErrorCode.LEADER_NOT_AVAILABLE
    const entry: TopicMetadata = name === undefined ? { errorCode: unknown } : this.#entryByName(name, caller)
    return entry.errorCode ? { ...entry, ...reference } : entry
  }

  #entryByName(name: string, caller: KafkaCaller): TopicMetadata {
    if (!caller.mayUseTopic(name, TOPIC_VISIBILITY_ACTIONS))
      return { name, errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED }
    const found = findTopic(this.#parts, name)
    return isTopic(found) ? this.#describeTopic(name, found) : { name, errorCode: found.errorCode }
  }

  /**
   * Auto-creates a topic, by the same rules as for a RocketMQ producer's first message.
   * @returns undefined if it has added the topic to `pending`
   */
  #create(
    name: string,
    caller: KafkaCaller,
    pending: Map<string, Promise<unknown>>,
  ): TopicMetadata | undefined {
    const { broker, log, settings, state } = this.#parts
    const { topics } = broker
    const stored = storedTopicOf(name) as string
    const missing = { name, errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION }
    if (!caller.mayUseTopic(name, ['Pub', 'Create'], true) || !broker.settings.autoCreateTopicEnable)
      return missing
    if (isManagedPerGroup(this.#parts, stored)) return missing
    const failed = (error: unknown): TopicMetadata => {
      log.warn({ topic: stored, reason: messageOf(error) }, 'could not create a topic for a Kafka client')
      return missing
    }
    try {
      topics.checkName(stored)
      const configs = newKafkaTopicSettings(broker.store.features)
      topics.createWith(stored, {
        configs,
        count: settings.kafkaNumPartitions,
        groups: groupsWithPort(this.#parts),
        hasWholeBatches: state.topicForms.isWholeByDefault(undefined, settings),
      })
      if (configs.size > 0) broker.policies.set(stored, configs)
      state.topicCreated(stored, settings)
      return this.#entryByName(name, caller)
    } catch (error) {
      if (!(error instanceof MqError)) throw error
      if (!(error instanceof TopicPending)) return failed(error)
      pending.set(name, error.created.then(() => state.topicCreated(stored, settings)).catch(failed))
      return undefined
    }
  }

  #describeTopic(name: string, topic: KafkaTopic): TopicMetadata {
    const { broker, cluster } = this.#parts
    // Make clients retry until all queues have partition numbers, or producers would hash keys over too few.
    if (!topic.isNumbered && !pinOf(broker.catalogue, topic.name, topic.entry))
      return { name, errorCode: ErrorCode.LEADER_NOT_AVAILABLE }
    const leaderships = new Map(topic.groups.map((group) => [group, leadershipOf(cluster.viewOf(group))]))
    const partitions = Array.from({ length: topic.count }, (_, partition) => ({
      ...(topic.isLost(partition) ? LOST_PARTITION : leaderships.get(topic.placeOf(partition)?.group ?? '')),
      partition,
    }))
    if (partitions.some(({ partition }) => topic.isLost(partition)))
      this.#parts.log.warn(
        { topic: topic.name },
        'partitions have lost their queues. Delete the topic, or add queues with ternmq topic create',
      )
    return { name, topicId: topicIdOf(this.#parts, topic), partitions }
  }
}
