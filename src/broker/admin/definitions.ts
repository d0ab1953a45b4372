import { MqError } from '../../base/errors.ts'
import type { HeapBudget } from '../../base/heap-budget.ts'
import { forChunksInSteps, forEachInSteps, runToEnd, type Steps } from '../../base/steps.ts'
import type { ChangeScope } from '../../protocol/model/change-scope.ts'
import { PUBLIC_STREAM_PREFIX } from '../../protocol/model/names.ts'
import type { PartitionLayout } from '../../protocol/model/partition-layout.ts'
import { RETENTION_MS } from '../../protocol/model/reserve-time.ts'
import type { SubscriptionGroupConfig } from '../../protocol/model/subscription-group-config.ts'
import type { TopicConfig } from '../../protocol/model/topic-config.ts'
import type { TopicPolicies } from '../retention/topic-policies.ts'
import type { TopicRetention, TopicState } from '../retention/topic-retention.ts'
import type { Catalogue } from '../tables/catalogue/catalogue.ts'
import { GROUP_BYTES, type SubscriptionGroupTable } from '../tables/metadata/subscription-group-table.ts'
import { memoryBytesOf, type TopicTable } from '../tables/metadata/topic-table.ts'
import type { GroupClaims } from '../topics/clients/group-claims.ts'
import type { Deletions } from './deletions.ts'
import type {
  ChangedGroups,
  GroupEdit,
  NextTopic,
  SharedDefinitions,
  TopicEdit,
} from './shared-definitions.ts'

/** The parts of a broker that are used here. */
interface Broker {
  readonly catalogue: Catalogue
  readonly claims: GroupClaims
  readonly deletions: Deletions
  readonly groups: SubscriptionGroupTable
  readonly memory: HeapBudget
  readonly policies: TopicPolicies
  readonly topicRetention: TopicRetention
  readonly topics: TopicTable
}

/** A topic or group change in progress; undefined if done. A catalogue change yields the affected broker groups. */
export type PendingChange = Promise<ChangedGroups | undefined> | undefined

/**
 * Creates, changes and deletes topics and consumer groups for all protocols and tools. Cluster-wide ones go through the
 * catalogue, all others into this broker's tables. See `Catalogue.change` for errors and `untilMs`.
 */
export class Definitions {
  /** Lists the topics whose clients depend on this broker group's queue numbering, by the names those clients use. */
  pinnedTopics: () => Promise<string[]> = async () => []
  /** What errors call the clients that need fixed partition numbers, such as Kafka's. */
  pinningClients = 'clients'
  /** The broker groups that clients with fixed queue numbers see as one cluster. */
  pinningGroups: () => readonly string[] = () => []
  /** Asks the other broker groups whether a topic may become compacted. Rejects if one has it in a bucket. */
  checkOtherHistory: (topic: string) => Promise<void> = async () => undefined
  readonly #broker: Broker
  #shared: SharedDefinitions | undefined

  constructor(broker: Broker) {
    this.#broker = broker
  }

  /** The cluster-wide topics and consumer groups. Undefined if this broker has not joined a catalogue. */
  get shared(): SharedDefinitions | undefined {
    return this.#broker.catalogue.isJoined ? this.#shared : undefined
  }

  setSharedDefinitions(shared: SharedDefinitions): void {
    this.#shared = shared
  }

  /** Returns a topic and its settings, even if only other broker groups have the topic. */
  topic(name: string): TopicState {
    return this.shared?.view.stateOf(name) ?? this.#broker.topicRetention.stateOf(name)
  }

  *puttingTopics(edits: readonly TopicEdit[], scope?: ChangeScope, untilMs?: number): Steps<PendingChange> {
    const { held } = this.#broker.catalogue
    if (held) return held.then(() => runToEnd(this.puttingTopics(edits, scope, untilMs)))
    const { shared } = this
    const [own, common] = yield* splitLocalAndShared(edits, shared?.view)
    const admitted = memoryCheckedEdits(this.#broker.memory)
    yield* forEachInSteps(own, (edit) =>
      this.#checkStreamQueues(admitted(edit).next(this.#broker.topicRetention.stateOf(edit.name)).config),
    )
    yield* forChunksInSteps(own, (part) =>
      this.writeTopics(part.map(({ name, next }) => next(this.#broker.topicRetention.stateOf(name)))),
    )
    return common.length > 0 ? shared?.topics.put(common.map(admitted), scope, untilMs) : undefined
  }

  /** @throws MqError invalidParameter if the topic of a stream would get queues, which the stream would never read */
  #checkStreamQueues({ topicName, writeQueueNums }: TopicConfig): void {
    const known = topicName.startsWith(PUBLIC_STREAM_PREFIX) && this.#broker.topics.get(topicName)
    if (known && known.config.writeQueueNums <= 1 && writeQueueNums > 1)
      throw new MqError(
        'invalidParameter',
        `topic ${topicName} belongs to a stream, which reads only one queue`,
      )
  }

  /** Deletes a topic through the catalogue if it is shared, else with `Deletions.deleteTopicSafely`. */
  deleteTopic(name: string, scope?: ChangeScope): PendingChange {
    const { held } = this.#broker.catalogue
    if (held) return held.then(() => this.deleteTopic(name, scope))
    const { shared } = this
    if (shared?.view.covers(name)) return shared.topics.delete([name], scope)
    return this.#broker.deletions.deleteTopicSafely(name)?.then(() => undefined)
  }

  /** Deletes topics at all broker groups. They must fit into one catalogue change. A refusal deletes none. */
  async deleteTopics(names: readonly string[], untilMs: number): Promise<void> {
    const { catalogue, deletions, topics } = this.#broker
    while (catalogue.held) await catalogue.held
    const { shared } = this
    const isShared = (name: string): boolean => shared?.view.covers(name) === true
    const own = names.filter((name) => !isShared(name))
    for (const name of own) deletions.checkTopic(name)
    const known = new Map(own.map((name) => [name, topics.get(name)]))
    if (own.length < names.length) await shared?.topics.delete(names.filter(isShared), 'cluster', untilMs)
    // Skip topics that other requests have deleted, and perhaps created again, in the meantime.
    function* unchanged(): Generator<string> {
      for (const [name, topic] of known) if (topics.get(name) === topic) yield name
    }
    await deletions.deleteTopics(unchanged())
  }

  /**
   * Writes topics into this broker's tables only, skipping unchanged values.
   * @param id the id for a new topic. Default: a random one
   */
  writeTopics(list: readonly NextTopic[], id?: string): void {
    const { policies, topicRetention, topics } = this.#broker
    const changed = list.map(({ config }) => config).filter((config) => !this.hasTopic(config))
    const timed: string[] = []
    // Write the policies first: a compacted topic must never exist without its policy.
    for (const { config, configs, named = [] } of list) {
      const before = policies.of(config.topicName).configs
      if (named.length === 0 && areMapsEqual(configs, before)) continue
      policies.set(config.topicName, configs, named)
      if (named.includes(RETENTION_MS) || configs.get(RETENTION_MS) !== before.get(RETENTION_MS))
        timed.push(config.topicName)
    }
    if (changed.length > 0) topics.putAll(changed, id)
    for (const topic of timed) topicRetention.dropOutdatedAttribute(topic)
  }

  /** Whether this broker has an ordinary topic with exactly these values. */
  hasTopic({ attributes, ...rest }: TopicConfig): boolean {
    const known = this.#broker.topics.get(rest.topicName)
    if (!known || known.isSystem || !areMapsEqual(attributes, known.config.attributes)) return false
    return Object.entries(rest).every(([name, value]) => known.config[name as keyof TopicConfig] === value)
  }

  *puttingGroups(edits: readonly GroupEdit[]): Steps<PendingChange> {
    const { held } = this.#broker.catalogue
    if (held) return held.then(() => runToEnd(this.puttingGroups(edits)))
    const [{ groups }, shared] = [this.#broker, this.shared?.groups]
    const [own, common] = yield* splitLocalAndShared(edits, shared)
    const newCount = edits.filter(({ name }) => !groups.get(name)).length
    if (newCount > 0) this.#broker.memory.admit('groups', newCount * GROUP_BYTES)
    yield* forEachInSteps(own, ({ name, next }) => groups.put(next(groups.get(name))))
    return common.length > 0 ? shared?.put(common) : undefined
  }

  setReadable(config: SubscriptionGroupConfig, topic: string, isReadable: boolean): PendingChange {
    const { held } = this.#broker.catalogue
    if (held) return held.then(() => this.setReadable(config, topic, isReadable))
    const [{ groups }, shared, name] = [this.#broker, this.shared?.groups, config.groupName]
    if (shared?.covers(name)) return shared.setReadable(config, topic, isReadable)
    if (isReadable !== groups.mayRead(name, topic)) groups.setReadable(name, topic, isReadable)
    return undefined
  }

  /** Deletes a consumer group through the catalogue if it is shared, else with `Deletions.deleteGroup`. */
  deleteGroup(name: string, isOffsetsToo: boolean, scope?: ChangeScope): PendingChange {
    const { held } = this.#broker.catalogue
    if (held) return held.then(() => this.deleteGroup(name, isOffsetsToo, scope))
    const [{ claims, deletions }, shared] = [this.#broker, this.shared?.groups]
    if (!(scope === 'broker' ? shared?.has(name) : shared?.covers(name)))
      return deletions.deleteGroup(name, isOffsetsToo)?.then(() => undefined)
    claims.refuseChange(name, 'delete')
    return shared?.delete(name, isOffsetsToo, scope)
  }
}

/** Returns a wrapper that makes topic edits throw MqError outOfMemory if their total does not fit the heap budget. */
function memoryCheckedEdits(memory: HeapBudget): (edit: TopicEdit) => TopicEdit {
  // Count by topic name, because the catalogue can run an edit twice.
  const added = new Map<string, number>()
  let sum = 0
  return (edit) => ({
    ...edit,
    next: (state) => {
      const next = edit.next(state)
      const bytes = memoryBytesOf(next.config) - (state.config ? memoryBytesOf(state.config) : 0)
      if (bytes <= 0) return next
      sum += bytes - (added.get(edit.name) ?? 0)
      added.set(edit.name, bytes)
      if (sum > bytes) memory.checkRoomFor('topics', sum)
      memory.admit('topics', bytes)
      return next
    },
  })
}

/** Builds an edit of an existing topic. The edit throws MqError topicNotExist if the topic is missing. */
export function topicChange(
  name: string,
  change: (present: NextTopic) => Partial<NextTopic>,
  layout?: PartitionLayout,
): TopicEdit {
  const next: TopicEdit['next'] = ({ config, configs }) => {
    if (!config) throw new MqError('topicNotExist', `topic ${name} does not exist`)
    return { config, configs, ...change({ config, configs }) }
  }
  return { name, next, layout }
}

function* splitLocalAndShared<Edit extends { readonly name: string }>(
  edits: readonly Edit[],
  shared: { covers(name: string): boolean } | undefined,
): Steps<[own: readonly Edit[], common: readonly Edit[]]> {
  if (!shared) return [edits, []]
  const [own, common]: [Edit[], Edit[]] = [[], []]
  yield* forEachInSteps(edits, (edit) => (shared.covers(edit.name) ? common : own).push(edit))
  return [own, common]
}

export function areMapsEqual(one: ReadonlyMap<string, string>, other: ReadonlyMap<string, string>): boolean {
  return one.size === other.size && [...one].every(([name, value]) => other.get(name) === value)
}
