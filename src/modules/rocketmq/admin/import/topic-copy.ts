import { highestOf } from '../../../../base/lists.ts'
import { ClientError } from '../../../../client/client-error.ts'
import type { QueueProgress } from '../../../../protocol/body/import-bodies.ts'
import type { PartitionLocation } from '../../../../protocol/catalogue/partition-map.ts'
import { groupOfTopic } from '../../../../protocol/model/names.ts'
import { isReadable } from '../../../../protocol/model/permission.ts'
import type { TopicConfig } from '../../../../protocol/model/topic-config.ts'
import type { ImportJob } from './import-job.ts'
import { QueueCopy } from './queue-copy.ts'
import { placeQueues, queueKey } from './queue-layout.ts'
import { type QueueRange, rangesOf, type SourceBroker } from './source-broker.ts'

const APPEND_TIME_REASON =
  'It has LogAppendTime, so Kafka consumers get the time of the import as the time of each record. Let those that need the former times finish at the source.'

/** A topic's configuration on one source broker. */
export interface TopicPart {
  readonly source: SourceBroker
  readonly config: TopicConfig
}

/** Imports a topic into one target broker, from the queues of one or more source brokers. */
export class TopicCopy {
  readonly topic: string
  /** The topic on each source broker, sorted by broker name. */
  parts: readonly TopicPart[] = []
  readonly #progress: readonly QueueProgress[]
  readonly #queues = new Map<string, QueueCopy>()
  #targetQueueIds = new Map<string, number>()

  /** @param progress the import progress of the target's queues, by queue id */
  constructor(topic: string, progress: readonly QueueProgress[]) {
    this.topic = topic
    this.#progress = progress
    for (const [queueId, { mark }] of progress.entries())
      if (mark) this.#targetQueueIds.set(queueKey(mark.brokerName, mark.queueId), queueId)
  }

  /** Names of the source brokers whose messages earlier imports have copied into this topic. */
  get earlierSources(): string[] {
    return this.#progress.flatMap(({ mark }) => mark?.brokerName ?? [])
  }

  /** Whether any message of this topic has been imported. */
  get hasImported(): boolean {
    return [...this.#queues.values()].some(({ end }) => end > 0)
  }

  /** The topic's settings on the first source broker, with the queues of all source brokers. */
  get config(): TopicConfig {
    const configs = this.parts.map(({ config }) => config)
    return {
      ...(configs[0] as TopicConfig),
      readQueueNums: highestOf(this.#targetQueueIds.values(), 0) + 1,
      writeQueueNums: configs.reduce((sum, { writeQueueNums }) => sum + writeQueueNums, 0),
      // Combine the permissions, because one broker may be closed in preparation for its removal.
      perm: configs.reduce((all, { perm }) => all | perm, 0),
    }
  }

  queueOf(brokerName: string, queueId: number): QueueCopy | undefined {
    return this.#queues.get(queueKey(brokerName, queueId))
  }

  /** Returns the copies of one source broker's queues, indexed by source queue id. */
  queuesOf({ source, config }: TopicPart): QueueCopy[] {
    const count = Math.max(config.readQueueNums, config.writeQueueNums)
    return Array.from({ length: count }, (_, id) => this.queueOf(source.brokerName, id) as QueueCopy)
  }

  /** Assigns target queues to new source queues. */
  update(parts: readonly TopicPart[], partitions: readonly PartitionLocation[] | undefined): void {
    this.parts = parts
    const counts = parts.map(({ source: { brokerName }, config }) => ({ ...config, brokerName }))
    this.#targetQueueIds = placeQueues(counts, this.#targetQueueIds, partitions)
    for (const [key, queueId] of this.#targetQueueIds) {
      const from = { topic: this.topic, queueId: Number.parseInt(key, 10) }
      if (!this.#queues.has(key)) this.#queues.set(key, new QueueCopy(from, queueId, this.#progress[queueId]))
    }
  }

  /**
   * Reads the source queues' offset ranges, and reports what earlier imports left out.
   * @returns the reason if the topic cannot be imported
   * @throws ClientError
   */
  async readRanges(job: ImportJob): Promise<string | undefined> {
    for (const { leftOutEarlier } of this.#queues.values())
      if (leftOutEarlier) job.report.addSkipped(leftOutEarlier)
    for (const part of this.parts) {
      const refusal = await this.#readRangesOf(part)
      if (refusal) return refusal
    }
    if (this.parts.some(({ config }) => config.kafka?.get('message.timestamp.type') === 'LogAppendTime'))
      job.report.addSkipped({ what: 'topic', name: `${this.topic} (times)`, reason: APPEND_TIME_REASON })
    // Allow non-imported messages in retry and dead-letter topics, because the target's consumers add them.
    if (job.options.append || job.accepted.has(this.topic) || groupOfTopic(this.topic) !== undefined)
      return undefined
    const isForeign = this.earlierSources.length === 0 && this.#progress.some(({ hasOthers }) => hasOthers)
    if (!isForeign || ![...this.#queues.values()].some(({ remainingCount }) => remainingCount > 0))
      return undefined
    return 'It has other messages at the target. Delete it there, or use --append: groups then get all imported messages, also those that they have consumed.'
  }

  async #readRangesOf(part: TopicPart): Promise<string | undefined> {
    const { source, config } = part
    const queues = this.queuesOf(part)
    const ranges = await rangesOf(source, this.topic, queues.length).catch((error: unknown): QueueRange[] => {
      // The topic was deleted at the source in the meantime.
      if (error instanceof ClientError && error.code === 'topicNotExist') return []
      throw error
    })
    for (const [queueId, range] of ranges.entries()) {
      const queue = queues[queueId] as QueueCopy
      queue.range = range
      if (queue.conflict) return queue.conflict
      const unreadable = whyUnreadable(config, queueId)
      if (unreadable === undefined) continue
      if (queue.remainingCount > 0) return unreadable
      // Skip the comparison with the source, because the queue has become unreadable there since its import.
      queue.isUnchecked = false
    }
    return undefined
  }
}

function whyUnreadable({ perm, readQueueNums }: TopicConfig, queueId: number): string | undefined {
  if (!isReadable(perm)) return 'It is not readable at the source. Give it the permission R there.'
  return queueId < readQueueNums
    ? undefined
    : 'It has messages in queues that are not readable at the source. Raise its number of read queues there.'
}
