import { mapTogether } from '../../../../admin/cluster/many-requests.ts'
import { entryOf } from '../../../../admin/cluster-file/file-entries.ts'
import type { FileGroup } from '../../../../admin/cluster-file/group-entry.ts'
import { type Held, heldAt } from '../../../../admin/cluster-file/held-state.ts'
import type { Place } from '../../../../protocol/catalogue/partition-map.ts'
import { groupOfTopic } from '../../../../protocol/model/names.ts'
import { isWritable } from '../../../../protocol/model/permission.ts'
import type { TopicQueue } from '../../../../protocol/model/topic-queue.ts'
import { DelayImport } from './delay-import.ts'
import { attempt, type ImportJob } from './import-job.ts'
import { changedOffsets, changedStart, importOffsets } from './offset-import.ts'
import type { CopyParts, QueueCopy } from './queue-copy.ts'
import type { Selection } from './selection.ts'
import type { SourceBroker } from './source-broker.ts'
import { SourceDelays } from './source-delays.ts'
import { importGroups, importTopics } from './table-import.ts'
import { TakenDelays } from './taken-delays.ts'
import type { TargetBroker } from './target-broker.ts'
import { TopicCopy, type TopicPart } from './topic-copy.ts'

/** Queues that are copied at the same time. Each holds one response of the source and one request. */
const QUEUES_TOGETHER = 8

/** Names that the brokers of an import share. */
export interface SharedNames {
  readonly refusedTopics: Set<string>
  readonly refusedGroups: Set<string>
}

/** Imports into one master of the target, until one of the servers fails. */
export class BrokerImport {
  readonly target: TargetBroker
  readonly #job: ImportJob
  readonly #names: SharedNames
  readonly #topics = new Map<string, TopicCopy>()
  #sources: readonly SourceBroker[] = []
  #delays: TakenDelays
  #held: Held
  #hasPlanned = false

  private constructor(
    job: ImportJob,
    target: TargetBroker,
    state: SharedNames & { delays: TakenDelays; held: Held },
  ) {
    this.#job = job
    this.target = target
    this.#names = state
    this.#delays = state.delays
    this.#held = state.held
  }

  /** @throws ClientError */
  static async begin(job: ImportJob, target: TargetBroker, names: SharedNames): Promise<BrokerImport> {
    if (!job.options.dryRun) await target.begin()
    const delays = await TakenDelays.of(target, job.context.signal)
    return new BrokerImport(job, target, {
      ...names,
      delays,
      held: await heldAt(target.cluster, target.broker.address),
    })
  }

  /** The topics that are imported. */
  get topics(): TopicCopy[] {
    return [...this.#topics.values()].filter(
      ({ parts, topic }) => parts.length > 0 && !this.#names.refusedTopics.has(topic),
    )
  }

  /** Whether producers can send to a topic here, although it gets no queues of the source. */
  hasOwnQueues(topic: string): boolean {
    const config = this.#held.configs.get(topic)
    if (!config || this.#topics.get(topic)?.parts.length) return false
    return config.writeQueueNums > 0 && isWritable(config.perm)
  }

  /** Number of messages to copy. */
  get behind(): number {
    return this.#queues.reduce((sum, { queue }) => sum + queue.behind, 0)
  }

  /** The open transactions of Kafka producers before which queues end for now, as `topic broker/queue@offset`. */
  get openTransactions(): string[] {
    return this.#queues.flatMap(({ queue: { from, range }, source }) =>
      range.openOffset === undefined
        ? []
        : `${from.topic} ${source.brokerName}/${from.queueId}@${range.openOffset}`,
    )
  }

  /**
   * Finds out what to copy. Changes nothing.
   * @param sources those whose queues this broker gets
   * @param topics the chosen topics of all sources
   * @param partitions see `PartitionImport.read`
   */
  async plan(
    sources: readonly SourceBroker[],
    topics: ReadonlySet<string>,
    partitions: ReadonlyMap<string, readonly Place[]>,
  ): Promise<void> {
    const { cluster, broker } = this.target
    const before = this.#held.configs
    if (this.#hasPlanned) this.#held = await heldAt(cluster, broker.address)
    this.#hasPlanned = true
    this.#sources = sources
    // the import of a topic that was deleted at the target begins again
    const isDeleted = ({ topic, hasImported }: TopicCopy): boolean =>
      (hasImported || before.has(topic)) && !this.#held.configs.has(topic)
    if ([...this.#topics.values()].some(isDeleted))
      this.#delays = await TakenDelays.of(this.target, this.#job.context.signal)
    for (const topic of this.#topics.keys())
      if (!topics.has(topic) || !this.#held.configs.has(topic)) this.#topics.delete(topic)
    await this.#load([...topics].filter((topic) => !this.#topics.has(topic)))
    for (const copy of this.#topics.values())
      copy.update(
        sources.flatMap((source): TopicPart[] => {
          const config = source.held.configs.get(copy.topic)
          return config ? [{ source, config }] : []
        }),
        partitions.get(copy.topic),
      )
    await mapTogether(this.topics, (copy) => this.#forTopic(copy.topic, () => copy.measure(this.#job)))
  }

  /** The queue here for one of the source. */
  queueIdOf(topic: string, { group, queueId }: Place): number | undefined {
    return this.#queueOf({ brokerName: group }, { topic, queueId })?.queueId
  }

  /**
   * Creates only the first queues of topics.
   * @param counts by topic
   * @returns the names of the new topics
   */
  async createQueues(counts: ReadonlyMap<string, number>): Promise<readonly string[]> {
    const { broker, cluster } = this.target
    const configs = [...counts].flatMap(([topic, count]) => {
      const config = this.#topics.get(topic)?.config
      if (!config || count <= (this.#held.configs.get(topic)?.readQueueNums ?? 0)) return []
      return { ...config, readQueueNums: count, writeQueueNums: Math.min(count, config.writeQueueNums) }
    })
    if (configs.length === 0) return []
    const { created, refused } = await importTopics(this.#job, { broker, held: this.#held }, configs)
    for (const name of refused) this.#names.refusedTopics.add(name)
    this.#held = await heldAt(cluster, broker.address)
    return created
  }

  /**
   * Creates topics and groups.
   * @returns the names of the new ones
   */
  async createTables(
    groups: ReadonlyMap<string, FileGroup>,
  ): Promise<{ topics: readonly string[]; groups: readonly string[] }> {
    const { refusedGroups, refusedTopics } = this.#names
    const tables = { broker: this.target.broker, held: this.#held }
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
    await mapTogether(behind, copy, QUEUES_TOGETHER)
  }

  /** @returns the number of offsets that have changed at the source */
  async copyOffsets({ groups }: Selection): Promise<number> {
    const isTaken = (group: string): boolean => groups.has(group) && !this.#names.refusedGroups.has(group)
    const changed = this.#sources.flatMap((source) =>
      changedOffsets(source, (group, topic, queueId) =>
        isTaken(group) ? this.#queueOf(source, { topic, queueId }) : undefined,
      ),
    )
    const starts = this.#held.knowsKafka ? this.#queues.flatMap(({ queue }) => changedStart(queue)) : []
    if (!this.#job.options.dryRun) await importOffsets(this.#job, this.target, [...changed, ...starts])
    return changed.length
  }

  /** Notes which messages wait at a source now. No messages may be copied until these are. */
  async delaysOf(source: SourceBroker, selection: Selection): Promise<DelayImport> {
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
    return this.#names.refusedTopics.has(topic)
      ? undefined
      : this.#topics.get(topic)?.queueOf(brokerName, queueId)
  }

  /** Asks the target what it has of these topics, also of those that it should not have. */
  async #load(topics: readonly string[]): Promise<void> {
    const countOf = (topic: string): number => this.#held.configs.get(topic)?.readQueueNums ?? 0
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
      if (other !== undefined) this.#refuse(topic, reason)
    }
  }

  /** @param work returns why the topic cannot be imported, if so */
  async #forTopic(topic: string, work: () => Promise<string | undefined>): Promise<void> {
    if (this.#names.refusedTopics.has(topic) || this.#job.context.signal.aborted) return
    const isDone = await attempt(this.#job, { what: 'topic', name: topic }, async () => {
      const reason = await work()
      if (reason !== undefined) this.#refuse(topic, reason)
    })
    if (!isDone) this.#names.refusedTopics.add(topic)
  }

  #refuse(topic: string, reason: string): void {
    this.#names.refusedTopics.add(topic)
    this.#job.report.leave({ what: 'topic', name: topic, reason, isFailure: true })
  }
}

/** The chosen topics of the sources. Reports the static ones. */
export function topicsToImport(
  { report }: ImportJob,
  sources: readonly SourceBroker[],
  selection: Selection,
): Set<string> {
  const topics = new Set<string>()
  for (const { held } of sources)
    for (const topic of held.configs.keys()) {
      if (held.isSystem(topic) || !selection.hasTopic(topic)) continue
      if (entryOf(held.created.topics, topic) || groupOfTopic(topic) !== undefined) topics.add(topic)
      else
        report.leave({
          what: 'messages',
          name: topic,
          reason:
            'It is a static topic. Create it at the target with ternmq topic static, and let its groups finish at the source.',
        })
    }
  return topics
}
