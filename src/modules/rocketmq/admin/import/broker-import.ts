import { mapConcurrently } from '../../../../admin/cluster/many-requests.ts'
import { type BrokerContents, fetchBrokerContents } from '../../../../admin/cluster-file/broker-contents.ts'
import { entryOf } from '../../../../admin/cluster-file/file-entries.ts'
import type { FileGroup } from '../../../../admin/cluster-file/group-entry.ts'
import type { PartitionLocation } from '../../../../protocol/catalogue/partition-map.ts'
import { groupOfTopic } from '../../../../protocol/model/names.ts'
import { isWritable } from '../../../../protocol/model/permission.ts'
import type { TopicQueue } from '../../../../protocol/model/topic-queue.ts'
import { DelayImport } from './delay-import.ts'
import { attemptOrReport, type ImportJob } from './import-job.ts'
import { ImportedDelays } from './imported-delays.ts'
import { changedKafkaStart, changedOffsets, importOffsets } from './offset-import.ts'
import type { CopyParts, QueueCopy } from './queue-copy.ts'
import type { ImportSelection } from './selection.ts'
import type { SourceBroker } from './source-broker.ts'
import { SourceDelays } from './source-delays.ts'
import { importGroups, importTopics } from './table-import.ts'
import type { TargetBroker } from './target-broker.ts'
import { TopicCopy, type TopicPart } from './topic-copy.ts'

/** Number of queues copied concurrently. Each buffers one source response and one target request. */
const CONCURRENT_QUEUES = 8

/** The topics and groups that could not be imported; shared by all target brokers. */
export interface RefusedNames {
  readonly refusedTopics: Set<string>
  readonly refusedGroups: Set<string>
}

/** Imports into one master of the target cluster. After any server error, a new instance is needed. */
export class BrokerImport {
  readonly target: TargetBroker
  readonly #job: ImportJob
  readonly #refusedNames: RefusedNames
  readonly #topics = new Map<string, TopicCopy>()
  #sources: readonly SourceBroker[] = []
  #delays: ImportedDelays
  #targetTables: BrokerContents
  #hasPlanned = false

  private constructor(
    job: ImportJob,
    target: TargetBroker,
    state: RefusedNames & { delays: ImportedDelays; held: BrokerContents },
  ) {
    this.#job = job
    this.target = target
    this.#refusedNames = state
    this.#delays = state.delays
    this.#targetTables = state.held
  }

  /** Begins an import at a target broker. @throws ClientError */
  static async begin(job: ImportJob, target: TargetBroker, names: RefusedNames): Promise<BrokerImport> {
    if (!job.options.dryRun) await target.begin()
    const delays = await ImportedDelays.of(target, job.context.signal)
    return new BrokerImport(job, target, {
      ...names,
      delays,
      held: await fetchBrokerContents(target.cluster, target.broker.address),
    })
  }

  /** The topics that are imported. */
  get topics(): TopicCopy[] {
    return [...this.#topics.values()].filter(
      ({ parts, topic }) => parts.length > 0 && !this.#refusedNames.refusedTopics.has(topic),
    )
  }

  /** Whether this target broker has writable queues of a topic although no source queues map to it. */
  hasOwnQueues(topic: string): boolean {
    const config = this.#targetTables.configs.get(topic)
    if (!config || this.#topics.get(topic)?.parts.length) return false
    return config.writeQueueNums > 0 && isWritable(config.perm)
  }

  /** Number of messages to copy. */
  get remainingCount(): number {
    return this.#queues.reduce((sum, { queue }) => sum + queue.remainingCount, 0)
  }

  /** The open Kafka transactions at which the copy of a queue stops for now, as `topic broker/queue@offset`. */
  get openTransactions(): string[] {
    return this.#queues.flatMap(({ queue: { from, range }, source }) =>
      range.openOffset === undefined
        ? []
        : `${from.topic} ${source.brokerName}/${from.queueId}@${range.openOffset}`,
    )
  }

  /**
   * Determines what to copy. Changes nothing.
   * @param sources the source brokers whose queues this broker gets
   * @param topics the chosen topics of all sources
   * @param partitions the source queue of each Kafka partition, by topic
   */
  async plan(
    sources: readonly SourceBroker[],
    topics: ReadonlySet<string>,
    partitions: ReadonlyMap<string, readonly PartitionLocation[]>,
  ): Promise<void> {
    const { cluster, broker } = this.target
    const before = this.#targetTables.configs
    if (this.#hasPlanned) this.#targetTables = await fetchBrokerContents(cluster, broker.address)
    this.#hasPlanned = true
    this.#sources = sources
    // If a topic was deleted at the target, its import starts over.
    const isDeleted = ({ topic, hasImported }: TopicCopy): boolean =>
      (hasImported || before.has(topic)) && !this.#targetTables.configs.has(topic)
    if ([...this.#topics.values()].some(isDeleted))
      this.#delays = await ImportedDelays.of(this.target, this.#job.context.signal)
    for (const topic of this.#topics.keys())
      if (!topics.has(topic) || !this.#targetTables.configs.has(topic)) this.#topics.delete(topic)
    await this.#loadProgress([...topics].filter((topic) => !this.#topics.has(topic)))
    for (const copy of this.#topics.values())
      copy.update(
        sources.flatMap((source): TopicPart[] => {
          const config = source.held.configs.get(copy.topic)
          return config ? [{ source, config }] : []
        }),
        partitions.get(copy.topic),
      )
    await mapConcurrently(this.topics, (copy) => this.#forTopic(copy.topic, () => copy.readRanges(this.#job)))
  }

  /** Returns the id of the target queue for a source queue. */
  queueIdOf(topic: string, { group, queueId }: PartitionLocation): number | undefined {
    return this.#queueOf({ brokerName: group }, { topic, queueId })?.queueId
  }

  /**
   * Creates or grows topics to the given queue counts.
   * @param counts number of queues, by topic
   * @returns the names of the new topics
   */
  async createQueues(counts: ReadonlyMap<string, number>): Promise<readonly string[]> {
    const { broker, cluster } = this.target
    const configs = [...counts].flatMap(([topic, count]) => {
      const config = this.#topics.get(topic)?.config
      if (!config || count <= (this.#targetTables.configs.get(topic)?.readQueueNums ?? 0)) return []
      return { ...config, readQueueNums: count, writeQueueNums: Math.min(count, config.writeQueueNums) }
    })
    if (configs.length === 0) return []
    const { created, refused } = await importTopics(this.#job, { broker, held: this.#targetTables }, configs)
    for (const name of refused) this.#refusedNames.refusedTopics.add(name)
    this.#targetTables = await fetchBrokerContents(cluster, broker.address)
    return created
  }

  /**
   * Creates topics and groups.
   * @returns the names of the new ones
   */
  async createTables(
    groups: ReadonlyMap<string, FileGroup>,
  ): Promise<{ topics: readonly string[]; groups: readonly string[] }> {
    const { refusedGroups, refusedTopics } = this.#refusedNames
    const tables = { broker: this.target.broker, held: this.#targetTables }
    const configs = this.topics.map(({ config }) => config)
    const topics = await importTopics(this.#job, tables, configs)
    for (const name of topics.refused) refusedTopics.add(name)
    const here = new Set(this.topics.map(({ topic }) => topic))
    const ofTopicsHere = ({ modes, unreadable, ...entry }: FileGroup): FileGroup => ({
      ...entry,
      unreadable: unreadable.filter((topic) => here.has(topic)),
      modes: Object.fromEntries(Object.entries(modes).filter(([topic]) => here.has(topic))),
    })
    const wanted = [...groups].filter(([name]) => !refusedGroups.has(name))
    const put = await importGroups(
      this.#job,
      tables,
      new Map(wanted.map(([name, entry]) => [name, ofTopicsHere(entry)])),
    )
    for (const name of put.refused) refusedGroups.add(name)
    return { topics: topics.created, groups: put.created }
  }

  async copyMessages(shared: Pick<CopyParts, 'pace' | 'onRead'>): Promise<void> {
    const parts = { ...shared, job: this.#job, target: this.target, delays: this.#delays }
    const behind = this.#queues.filter(({ queue }) => queue.hasWork)
    const copy = ({ queue, source }: (typeof behind)[number]): Promise<void> =>
      this.#forTopic(queue.from.topic, () => queue.copy(source, parts))
    await mapConcurrently(behind, copy, CONCURRENT_QUEUES)
  }

  /** Copies the consumer offsets. @returns the number of offsets that have changed at the source */
  async copyOffsets({ groups }: ImportSelection): Promise<number> {
    const isTaken = (group: string): boolean =>
      groups.has(group) && !this.#refusedNames.refusedGroups.has(group)
    const changed = this.#sources.flatMap((source) =>
      changedOffsets(source, (group, topic, queueId) =>
        isTaken(group) ? this.#queueOf(source, { topic, queueId }) : undefined,
      ),
    )
    const starts = this.#targetTables.knowsKafka
      ? this.#queues.flatMap(({ queue }) => changedKafkaStart(queue))
      : []
    if (!this.#job.options.dryRun) await importOffsets(this.#job, this.target, [...changed, ...starts])
    return changed.length
  }

  /** Takes a snapshot of a source broker's pending delayed messages. Copy them before any further messages. */
  async delaysOf(source: SourceBroker, selection: ImportSelection): Promise<DelayImport> {
    return new DelayImport({
      ...{ job: this.#job, target: this.target, taken: this.#delays },
      waiting: await SourceDelays.of(source),
      hasTopic: (topic) => selection.hasTopic(topic),
      queueIdOf: (topic, queueId) => this.#queueOf(source, { topic, queueId })?.queueId,
    })
  }

  get #queues(): { readonly source: SourceBroker; readonly queue: QueueCopy }[] {
    return this.topics.flatMap((copy) =>
      copy.parts.flatMap((part) => copy.queuesOf(part).map((queue) => ({ source: part.source, queue }))),
    )
  }

  #queueOf(
    { brokerName }: Pick<SourceBroker, 'brokerName'>,
    { topic, queueId }: TopicQueue,
  ): QueueCopy | undefined {
    return this.#refusedNames.refusedTopics.has(topic)
      ? undefined
      : this.#topics.get(topic)?.queueOf(brokerName, queueId)
  }

  /** Loads these topics' import progress from the target, even for topics that are not mapped to this broker. */
  async #loadProgress(topics: readonly string[]): Promise<void> {
    const countOf = (topic: string): number => this.#targetTables.configs.get(topic)?.readQueueNums ?? 0
    const queues = topics.flatMap((topic) =>
      Array.from({ length: countOf(topic) }, (_, queueId) => ({ topic, queueId })),
    )
    const progress = await this.target.progress(queues)
    let at = 0
    for (const topic of topics) {
      const copy = new TopicCopy(topic, progress.slice(at, at + countOf(topic)))
      at += countOf(topic)
      this.#topics.set(topic, copy)
      const other = copy.earlierSources.find(
        (name) => !this.#sources.some(({ brokerName }) => brokerName === name),
      )
      const reason = `${this.target.broker.brokerName} has its messages from ${other}, which is down, is of another cluster, or now goes to another broker. Start all brokers, or delete the topic at the target.`
      if (other !== undefined) this.#refuseTopic(topic, reason)
    }
  }

  /** Runs work for one topic. @param work returns the reason if the topic cannot be imported */
  async #forTopic(topic: string, work: () => Promise<string | undefined>): Promise<void> {
    if (this.#refusedNames.refusedTopics.has(topic) || this.#job.context.signal.aborted) return
    const isDone = await attemptOrReport(this.#job, { what: 'topic', name: topic }, async () => {
      const reason = await work()
      if (reason !== undefined) this.#refuseTopic(topic, reason)
    })
    if (!isDone) this.#refusedNames.refusedTopics.add(topic)
  }

  #refuseTopic(topic: string, reason: string): void {
    this.#refusedNames.refusedTopics.add(topic)
    this.#job.report.addSkipped({ what: 'topic', name: topic, reason, isFailure: true })
  }
}

/** Returns the chosen topics of the source brokers. Static topics are reported as not imported. */
export function topicsToImport(
  { report }: ImportJob,
  sources: readonly SourceBroker[],
  selection: ImportSelection,
): Set<string> {
  const topics = new Set<string>()
  for (const { held } of sources)
    for (const topic of held.configs.keys()) {
      if (held.isSystem(topic) || !selection.hasTopic(topic)) continue
      if (entryOf(held.created.topics, topic) || groupOfTopic(topic) !== undefined) topics.add(topic)
      else
        report.addSkipped({
          what: 'messages',
          name: topic,
          reason:
            'It is a static topic. Create it at the target with ternmq topic static, and let its groups finish at the source.',
        })
    }
  return topics
}
