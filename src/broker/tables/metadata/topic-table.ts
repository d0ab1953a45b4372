import { MqError } from '../../../base/errors.ts'
import type { HeapBudget } from '../../../base/heap-budget.ts'
import type { Clock, Host } from '../../../base/host.ts'
import { runToEnd, type Steps } from '../../../base/steps.ts'
import type { FastJsonObject } from '../../../protocol/json/fastjson.ts'
import { writeFastJson } from '../../../protocol/json/fastjson-writer.ts'
import { JsonFields } from '../../../protocol/json/json-fields.ts'
import { LazyTable, mapLazily } from '../../../protocol/json/lazy-json.ts'
import { TopicSysFlag } from '../../../protocol/message/sys-flag.ts'
import {
  DATA_VERSION_ZERO,
  type DataVersion,
  dataVersionJson,
  nextDataVersion,
  readDataVersion,
} from '../../../protocol/model/data-version.ts'
import {
  checkTopic,
  groupOfTopic,
  isLongTopic,
  isPrivateTopic,
  isRetryTopic,
  isSystemTopic,
  isVhostTopic,
  PUBLIC_STREAM_PREFIX,
  replyTopicOf,
  retryTopicOf,
  SystemTopic,
} from '../../../protocol/model/names.ts'
import type { PartitionLayout } from '../../../protocol/model/partition-layout.ts'
import { isInherited, Permission } from '../../../protocol/model/permission.ts'
import { ONE_QUEUE, type TopicConfig, topicConfig } from '../../../protocol/model/topic-config.ts'
import type { TopicQueues } from '../../../store/consume-queue/consume-queue-table.ts'
import { LONG_NAMES } from '../../../store/consume-queue/topic-folders.ts'
import type { FeatureLevel } from '../../../store/feature-level.ts'
import type { BrokerSettings } from '../../broker-settings.ts'
import type { Role } from '../../role.ts'
import type { MessageType } from '../counts/message-type.ts'
import { QueueTraffic } from '../counts/queue-traffic.ts'
import { type LargeMetadataTable, NEW_VERSION } from './metadata.ts'
import { TopicIds } from './topic-ids.ts'
import { TopicPending } from './topic-pending.ts'
import { planReplacement, type TopicReplacement } from './topic-replacement.ts'
import { readTopicRow, type TopicRow, topicRowJson } from './topic-row.ts'

/** Topics deleted per batch. This limits the size of the change that replicas get at once. */
const DELETIONS_PER_SYNC = 256

/** Memory estimates per topic and queue. Unused queues count too, so that a later send is never refused for them. */
const [TOPIC_BYTES, QUEUE_BYTES] = [1024, 1024]

export function memoryBytesOf({ readQueueNums, writeQueueNums }: TopicConfig): number {
  return TOPIC_BYTES + QUEUE_BYTES * Math.max(readQueueNums, writeQueueNums)
}

/** What has happened to a transactional or timer message for a topic. */
export type TopicEvent = 'committed' | 'rolledBack' | 'timerIn' | 'timerOut'

/**
 * A topic and its state in the broker. The object lives as long as the topic, so hot paths may keep
 * it and check `isDeleted`.
 */
export interface Topic {
  readonly name: string
  config: TopicConfig
  /** The topic id that was stored with the topic, if any. Use `idOf` for the effective id. */
  storedId: string | undefined
  /** Queues that clients may read: those of `config`, and others with unread messages (`ClosingQueues`). */
  readQueueNums: number
  readonly queues: TopicQueues
  /** Whether it is one of RocketMQ's system topics, or one that belongs to this cluster. */
  readonly isSystem: boolean
  /** Whether it is the retry topic of a group. */
  readonly isRetry: boolean
  /** Counts stored messages. */
  readonly puts: QueueTraffic
  /** Count and size of the stored messages of each type other than `normal`. */
  typedPuts: Map<MessageType, { count: number; bytes: number }> | undefined
  /** Counts of transaction and timer events since startup. Undefined before the first event. */
  events: Map<TopicEvent, number> | undefined
  isDeleted: boolean
}

/** How a client uses a missing topic: it sends to this broker, asks for a route, or needs partitions. */
export type TopicUse = 'send' | 'route' | PartitionLayout

/** Keeps producers away from a broker group that is being drained. */
export interface DrainGate {
  /** Whether routes show the topic as not writable. */
  closes(topic: Topic): boolean
  /** Called for each send. @throws MqError noPermission */
  admit(topic: Topic): void
}

/** Functions of the store that the table needs. */
export interface TopicStore {
  readonly features: FeatureLevel
  topic(name: string): TopicQueues
  deleteTopic(...names: string[]): void
}

/** Whether a stored row would expose a private topic to clients. Older releases let producers create such topics. */
function exposesPrivateTopic({ config: { perm, topicName } }: TopicRow): boolean {
  return isPrivateTopic(topicName) && !(isVhostTopic(topicName) && perm === 0)
}

/** All topics of a broker: RocketMQ's TopicConfigManager and topics.json. */
export class TopicTable implements LargeMetadataTable {
  readonly fileName = 'topics.json'
  readonly about = 'topics'
  readonly journalKind = 't'
  readonly syncsAtOnce = true
  onChange: (text: string) => void = () => undefined
  /** Called for each topic whose read queues were reduced, or that has fewer read queues than write queues. */
  onQueuesReduced: (topic: Topic, before: number) => void = () => undefined
  /** Called after a batch of topics is removed from the table, before their queues are deleted. */
  onDeleted: () => void = () => undefined
  /** Whether streams are hidden from topic clients, because virtual hosts need a login but topics need none. */
  locksStreams: () => boolean = () => false
  /**
   * Creates a client's new topic in the catalogue.
   * @returns `TopicPending.created`; undefined if the topic belongs to this broker alone
   * @throws MqError topicNotExist if only other broker groups have the topic
   */
  share: (config: TopicConfig, use: TopicUse) => Promise<void> | undefined = () => undefined
  closure: DrainGate | undefined
  dataVersion: DataVersion = DATA_VERSION_ZERO
  /** Estimated memory of all topics except the system topics. */
  memoryBytes = 0
  readonly ids: TopicIds<Topic>
  readonly #memory: HeapBudget
  readonly #role: Role
  readonly #settings: BrokerSettings
  readonly #store: TopicStore
  readonly #clock: Clock
  #topics = new Map<string, Topic>()
  /** Increases when a topic is added or removed. */
  #changeCount = 0
  /** The number of retry topics that can be those of pops, by `stemOf` their group. */
  readonly #popRetryCounts = new Map<string, number>()
  readonly #changeListeners = new Set<(configs: readonly TopicConfig[]) => void>()
  readonly #removalListeners = new Set<(topic: Topic) => void>()
  /** Topics that sends have created since the start, and that still exist. */
  readonly #autoCreated = new Set<string>()
  #isFound = false

  constructor(
    settings: BrokerSettings,
    role: Role,
    store: TopicStore,
    host: Pick<Host, 'clock' | 'random'>,
    memory: HeapBudget,
  ) {
    this.#memory = memory
    this.#role = role
    this.#settings = settings
    this.#store = store
    this.#clock = host.clock
    this.ids = new TopicIds(
      host,
      () => store.features.state.level,
      () => this.#topics.values(),
    )
  }

  /** Whether this table is a slave's copy of its master's table. */
  get isCopy(): boolean {
    return this.#role.isSlave
  }

  /** Calls `callback` after each change with the created or changed topics. */
  follow(callback: (configs: readonly TopicConfig[]) => void): () => void {
    this.#changeListeners.add(callback)
    return () => this.#changeListeners.delete(callback)
  }

  /** Calls `callback` with each topic that becomes `isDeleted`, also in the copy of a slave. */
  followRemovals(callback: (topic: Topic) => void): () => void {
    this.#removalListeners.add(callback)
    return () => this.#removalListeners.delete(callback)
  }

  /** Whether the topic table was found on disk at startup, or has been copied from a master since. */
  get isFound(): boolean {
    return this.#isFound
  }

  get count(): number {
    return this.#topics.size
  }

  get(name: string): Topic | undefined {
    return this.#topics.get(name)
  }

  /** False if a group has no retry topic for pops, which saves two lookups for each topic that it reads. */
  mayHavePopRetries(group: string): boolean {
    return this.#popRetryCounts.has(stemOf(retryTopicOf(group)))
  }

  /** @throws MqError topicNotExist */
  require(name: string): Topic {
    const topic = this.#topics.get(name)
    if (topic) return topic
    throw new MqError('topicNotExist', `topic ${name} does not exist`)
  }

  all(): Topic[] {
    return [...this.#topics.values()]
  }

  configs(): TopicConfig[] {
    return this.all().map(({ config }) => config)
  }

  /**
   * Creates missing topics for all queues in the store, if no topic table was found. This happens
   * when the config folder is new but the log is not. Without their topics, the messages could not
   * be read.
   * @param queueNums returns the number of queues by topic
   */
  recreateFromQueues(queueNums: () => ReadonlyMap<string, number>): readonly string[] {
    if (this.#isFound) return []
    const found = [...queueNums()].filter(([name]) => !this.isSystem(name))
    this.#put(found.map(([name, nums]) => topicConfig(name, { readQueueNums: nums, writeQueueNums: nums })))
    return found.map(([name]) => name)
  }

  /** Creates the topics that every broker has (docs/protocol/semantics.md#names). */
  addSystemTopics(): void {
    const settings = this.#settings
    const { brokerClusterName, brokerName } = settings
    const all = Permission.INHERIT | Permission.READ | Permission.WRITE
    const queues = settings.defaultTopicQueueNums
    this.#addSystem(SystemTopic.SELF_TEST, ONE_QUEUE)
    if (settings.autoCreateTopicEnable) {
      this.#addSystem(SystemTopic.AUTO_CREATE, { readQueueNums: queues, writeQueueNums: queues, perm: all })
    } else if (this.#topics.delete(SystemTopic.AUTO_CREATE)) this.#changeCount++
    this.#addSystem(SystemTopic.BENCHMARK, { readQueueNums: 1024, writeQueueNums: 1024 })
    this.#addSystem(brokerClusterName, { perm: settings.clusterTopicEnable ? all : Permission.INHERIT })
    this.#addSystem(brokerName, { ...ONE_QUEUE, perm: settings.brokerTopicEnable ? all : Permission.INHERIT })
    this.#addSystem(SystemTopic.OFFSET_MOVED_EVENT, ONE_QUEUE)
    this.#addSystem(SystemTopic.SCHEDULE, { readQueueNums: 18, writeQueueNums: 18 })
    this.#addSystem(SystemTopic.TIMER, ONE_QUEUE)
    if (settings.traceTopicEnable) this.#addSystem(settings.msgTraceTopicName, ONE_QUEUE)
    this.#addSystem(replyTopicOf(brokerClusterName), ONE_QUEUE)
    this.#addSystem(SystemTopic.TRANS_HALF, ONE_QUEUE)
    this.#addSystem(SystemTopic.TRANS_OP_HALF, ONE_QUEUE)
  }

  /** Whether the topic is one of RocketMQ's system topics, or belongs to this cluster. */
  isSystem(name: string): boolean {
    const { brokerClusterName, brokerName } = this.#settings
    return (
      isSystemTopic(name) ||
      name === brokerClusterName ||
      name === brokerName ||
      name === replyTopicOf(brokerClusterName)
    )
  }

  /** Whether a topic belongs to a stream that only the clients of its virtual host may use at present. */
  readonly isLocked = (name: string): boolean => name.startsWith(PUBLIC_STREAM_PREFIX) && this.locksStreams()

  /** The permission bits that apply to topic clients. 0 for a locked stream. */
  permOf({ config, name }: Topic): number {
    return this.isLocked(name) ? 0 : config.perm
  }

  /** The permission bits that the topic's routes show. */
  routedPermOf(topic: Topic): number {
    const perm = topic.config.perm & (this.#settings.brokerPermission | Permission.INHERIT)
    return this.closure?.closes(topic) ? perm & ~Permission.WRITE : perm
  }

  /** @throws MqError noPermission if the topic `isLocked` */
  checkUnlocked(name: string): void {
    if (this.isLocked(name))
      throw new MqError(
        'noPermission',
        `topic ${name} belongs to a stream, which needs a login. Set authenticationEnabled`,
      )
  }

  /**
   * Creates or changes a topic at this broker only. Request handlers use `Definitions` instead.
   * @throws MqError invalidParameter
   */
  put(config: TopicConfig): void {
    this.putAll([config])
  }

  /**
   * Like `put` for several topics. If one is refused, none is changed.
   * @param id the topic id, if a single new topic is created
   */
  putAll(configs: readonly TopicConfig[], id?: string): void {
    for (const { topicName } of configs) this.checkName(topicName)
    for (const { topicName } of configs) this.useName(topicName)
    this.#put(configs, id)
  }

  /** @throws MqError invalidParameter unless an admin may create or change this topic */
  checkName(name: string): void {
    checkTopic(name)
    if (this.isSystem(name))
      throw new MqError('invalidParameter', `topic ${name} conflicts with a system topic`)
    this.checkUnlocked(name)
    this.#checkLength(name)
  }

  /** Why a valid name is too long for a new topic at the present feature level; undefined if it is not. */
  lengthProblemOf(name: string): string | undefined {
    const { features } = this.#store
    if (!isLongTopic(name) || features.allows(LONG_NAMES)) return undefined
    return `a topic name of ${name.length} characters needs feature level ${LONG_NAMES.level}, but this broker has level ${features.state.level}. Run: ternmq cluster upgrade`
  }

  #checkLength(name: string): void {
    const problem = this.lengthProblemOf(name)
    if (problem !== undefined) throw new MqError('invalidParameter', problem)
  }

  /**
   * Checks a topic name's length, and records the use of long names. Call it before storing data for the name.
   * @throws MqError invalidParameter: see `lengthProblemOf`
   */
  useName(name: string): void {
    this.#checkLength(name)
    if (isLongTopic(name)) this.#store.features.use(LONG_NAMES)
  }

  /**
   * Returns a topic that the broker itself creates, such as a retry or dead-letter topic. Creates it if it is missing.
   */
  ensure(name: string, given: Partial<TopicConfig>): Topic {
    const known = this.#topics.get(name)
    if (known) return known
    this.#put([topicConfig(name, given)])
    return this.require(name)
  }

  /**
   * Returns the topic that a client sends to. Creates it like `defaultTopic` if it does not exist
   * (docs/protocol/requests.md#new-topics-and-groups), and marks it if the client belongs to a
   * unit.
   * @throws MqError topicNotExist if the topic must not be created; notMaster, outOfMemory; TopicPending
   */
  forSend(name: string, defaultTopic: string, clientQueueNums: number, isUnitMode = false): Topic {
    const topicSysFlag = isUnitMode ? TopicSysFlag.UNIT : 0
    return (
      this.#topics.get(name) ?? this.#create(name, defaultTopic, clientQueueNums, { topicSysFlag }, 'send')
    )
  }

  /**
   * Returns the topic that a 5.x client uses. Creates it for all types of messages if it does not exist; for
   * normal ones if enableMixedMessageType is off.
   * @throws MqError invalidParameter; as `forSend`
   */
  forAllTypes(name: string): Topic {
    const known = this.#topics.get(name)
    if (known) return known
    checkTopic(name)
    if (this.isSystem(name) || groupOfTopic(name) !== undefined)
      throw new MqError('topicNotExist', `topic ${name} does not exist, and only the broker creates it`)
    const { defaultTopicQueueNums, enableMixedMessageType } = this.#settings
    const attributes = new Map(enableMixedMessageType === false ? [] : [['message.type', 'MIXED']])
    return this.#create(name, SystemTopic.AUTO_CREATE, defaultTopicQueueNums, { attributes }, 'route')
  }

  /** Like `forSend`, for a topic with a partition layout. In a catalogue, this broker may get no partition. */
  createWith(name: string, layout: PartitionLayout): void {
    const queues = { readQueueNums: layout.count, writeQueueNums: layout.count }
    if (!this.#topics.has(name)) this.#create(name, SystemTopic.AUTO_CREATE, layout.count, queues, layout)
  }

  /** Called when a topic has left the catalogue. It no longer counts for `autoCreatedTopicsMax`. */
  removedFromCatalogue(name: string): void {
    this.#autoCreated.delete(name)
  }

  #create(
    name: string,
    defaultTopic: string,
    clientQueueNums: number,
    given: Partial<TopicConfig>,
    use: TopicUse,
  ): Topic {
    if (this.isCopy)
      throw new MqError('notMaster', `this broker is a slave: only its master can create topic ${name}`)
    const template = this.#topics.get(defaultTopic)?.config
    const isAllowed =
      template !== undefined &&
      isInherited(template.perm) &&
      (defaultTopic !== SystemTopic.AUTO_CREATE || this.#settings.autoCreateTopicEnable)
    if (!isAllowed) {
      throw new MqError(
        'topicNotExist',
        `topic ${name} does not exist, and cannot be created from ${defaultTopic}: create the topic first`,
      )
    }
    if (this.#autoCreated.size >= this.#settings.autoCreatedTopicsMax && !this.#autoCreated.has(name)) {
      throw new MqError(
        'topicNotExist',
        `cannot create topic ${name}: clients have already created ${this.#autoCreated.size} topics (autoCreatedTopicsMax)`,
      )
    }
    const queueNums = Math.min(clientQueueNums, template.writeQueueNums)
    if (queueNums < 1) {
      throw new MqError(
        'invalidParameter',
        `cannot create topic ${name} without queues (defaultTopicQueueNums ${clientQueueNums})`,
      )
    }
    this.useName(name)
    const perm = template.perm & ~Permission.INHERIT
    const config = topicConfig(name, { readQueueNums: queueNums, writeQueueNums: queueNums, perm, ...given })
    this.#memory.admit('topics', memoryBytesOf(config))
    const created = this.share(config, use)
    this.#autoCreated.add(name)
    if (created) {
      created.catch(() => this.#autoCreated.delete(name))
      throw new TopicPending(name, created)
    }
    this.#put([config])
    return this.require(name)
  }

  /** @throws MqError invalidParameter unless an admin may delete this topic */
  checkDeletion(name: string): void {
    if (this.isSystem(name)) throw new MqError('invalidParameter', `system topic ${name} cannot be deleted`)
  }

  /**
   * Deletes topics and their queues, also queues without a topic. Slaves then delete theirs too. The messages stay in
   * the log until they expire.
   */
  deleteAll(names: readonly string[]): void {
    for (let from = 0; from < names.length; from += DELETIONS_PER_SYNC) {
      const batch = names.slice(from, from + DELETIONS_PER_SYNC)
      for (const name of batch) {
        this.#remove(name)
        this.dataVersion = nextDataVersion(this.dataVersion, this.#clock.nowMs())
        this.onChange(`-${name}`)
      }
      this.onDeleted()
      this.#store.deleteTopic(...batch)
    }
  }

  /** Notifies the NameServers that the number of open queues has changed. */
  notifyQueuesChanged({ config }: Topic): void {
    this.renewDataVersion()
    for (const callback of this.#changeListeners) callback([config])
  }

  /**
   * Notifies the NameServers that `brokerPermission` or the `DrainGate` has changed. Both limit all topics'
   * permissions.
   */
  notifyPermissionChanged(): void {
    this.renewDataVersion()
    for (const callback of this.#changeListeners) callback([])
  }

  /** Increases the data version without a change, so that NameServers read the topics again. */
  renewDataVersion(): void {
    this.dataVersion = nextDataVersion(this.dataVersion, this.#clock.nowMs())
    this.onChange(NEW_VERSION)
  }

  /**
   * Called at a slave when a topic's queues were deleted, because its master has deleted the topic and may have created
   * it again. The topic gets a new object, so that holders of the old one see that it is deleted.
   */
  queuesDeleted(name: string): void {
    const topic = this.#topics.get(name)
    if (!topic) return
    this.#remove(name)
    this.#set(topic)
  }

  *prepare(content: Buffer): Steps<() => void> {
    const rows = new Map<string, TopicRow>()
    const fields = yield* JsonFields.ofFileInSteps(content, this.fileName, {
      topicConfigTable: (_, value, path) => {
        const row = readTopicRow(new JsonFields(value, path))
        if (!exposesPrivateTopic(row)) rows.set(row.config.topicName, row)
      },
    })
    const dataVersion = readDataVersion(fields.optionalObject('dataVersion'))
    const planning = (): Steps<TopicReplacement<Topic>> =>
      planReplacement(this.#topics, rows, (row) => this.#newTopic(row))
    const changeCount = this.#changeCount
    const plan = yield* planning()
    return () => {
      this.#replace(changeCount === this.#changeCount ? plan : runToEnd(planning()))
      this.#isFound = true
      this.dataVersion = dataVersion
    }
  }

  replay(text: string): void {
    this.#isFound = true
    if (text[0] === '-') this.#remove(text.slice(1))
    else {
      const row = readTopicRow(JsonFields.ofBody(Buffer.from(text.slice(1)), 'topic config'))
      if (!exposesPrivateTopic(row)) this.#set(row)
    }
    this.dataVersion = nextDataVersion(this.dataVersion, this.#clock.nowMs())
  }

  content(): FastJsonObject {
    // Copy the rows, because the file is written over several turns.
    const rows = this.all().map(({ config, storedId }) => ({ config, storedId }))
    return {
      dataVersion: dataVersionJson(this.dataVersion),
      topicConfigTable: new LazyTable(mapLazily(rows, (row) => [row.config.topicName, topicRowJson(row)])),
    }
  }

  /** Replaces all topics. It keeps existing objects, as a slave reloads the table often and requests refer to them. */
  #replace({ added, kept, removed, topics }: TopicReplacement<Topic>): void {
    this.ids.reset()
    for (const topic of added) if (topic.queues.isForgotten) topics.set(topic.name, this.#newTopic(topic))
    for (const name of removed) this.#remove(name)
    for (const topic of added) this.#countPopRetries(topic, 1)
    this.#topics = topics
    this.#changeCount++
    for (const [topic, row] of kept) this.#change(topic, row)
    this.memoryBytes = 0
    for (const topic of topics.values()) this.#accountMemory(topic, 1)
  }

  #remove(name: string): void {
    const topic = this.#topics.get(name)
    if (!topic) return
    topic.isDeleted = true
    this.#accountMemory(topic, -1)
    this.#countPopRetries(topic, -1)
    this.ids.removed(topic)
    this.#topics.delete(name)
    this.#changeCount++
    this.#autoCreated.delete(name)
    for (const callback of this.#removalListeners) callback(topic)
  }

  #addSystem(name: string, given: Partial<TopicConfig>): void {
    this.#set({ config: topicConfig(name, given), storedId: this.#topics.get(name)?.storedId })
  }

  #put(configs: readonly TopicConfig[], id?: string): void {
    const topics = configs.map((config) =>
      this.#set({ config, storedId: this.#storedIdOf(config.topicName, id) }),
    )
    this.dataVersion = nextDataVersion(this.dataVersion, this.#clock.nowMs())
    for (const topic of topics) this.onChange(`+${writeFastJson(topicRowJson(topic))}`)
    for (const callback of this.#changeListeners) callback(configs)
  }

  /** Returns the id to store. Only new topics get one, and not those that clients cannot address by id. */
  #storedIdOf(name: string, id: string | undefined): string | undefined {
    const known = this.#topics.get(name)
    if (known || this.isCopy || this.isSystem(name) || isRetryTopic(name)) return known?.storedId
    return id ?? this.ids.generate(name)
  }

  #set(row: TopicRow): Topic {
    const known = this.#topics.get(row.config.topicName)
    if (known) {
      this.#change(known, row)
      return known
    }
    const topic = this.#newTopic(row)
    this.#topics.set(topic.name, topic)
    this.ids.added(topic)
    this.#accountMemory(topic, 1)
    this.#countPopRetries(topic, 1)
    this.#changeCount++
    return topic
  }

  #countPopRetries({ isRetry, name }: Topic, change: number): void {
    const stem = isRetry ? stemOf(name) : name
    if (stem === name) return
    const count = (this.#popRetryCounts.get(stem) ?? 0) + change
    if (count > 0) this.#popRetryCounts.set(stem, count)
    else this.#popRetryCounts.delete(stem)
  }

  #change(topic: Topic, { config, storedId }: TopicRow): void {
    // Keep the topic if its id differs. That does not prove a deletion, because an older master drops topic ids.
    if (storedId !== topic.storedId) {
      this.ids.removed(topic)
      topic.storedId = storedId
      this.ids.added(topic)
    }
    const before = topic.readQueueNums
    this.#accountMemory(topic, -1)
    topic.config = config
    this.#accountMemory(topic, 1)
    topic.readQueueNums = config.readQueueNums
    if (config.readQueueNums < Math.max(before, config.writeQueueNums)) this.onQueuesReduced(topic, before)
  }

  #accountMemory({ config, isSystem }: Topic, sign: number): void {
    if (!isSystem) this.memoryBytes += sign * memoryBytesOf(config)
  }

  #newTopic({ config, storedId }: TopicRow): Topic {
    const name = config.topicName
    return {
      name,
      config,
      storedId,
      readQueueNums: config.readQueueNums,
      queues: this.#store.topic(name),
      isSystem: this.isSystem(name),
      isRetry: isRetryTopic(name),
      puts: new QueueTraffic(),
      typedPuts: undefined,
      events: undefined,
      isDeleted: false,
    }
  }
}

/** Cuts a retry topic's name at the first character that can separate a group from a topic. */
function stemOf(name: string): string {
  return name.replace(/[_+].*/, '')
}
