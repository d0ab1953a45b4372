import { highestOf } from '../../../../base/lists.ts'
import { ClientError } from '../../../../client/client-error.ts'
import type { QueueProgress } from '../../../../protocol/body/import-bodies.ts'
import type { Place } from '../../../../protocol/catalogue/partition-map.ts'
import { groupOfTopic } from '../../../../protocol/model/names.ts'
import { isReadable } from '../../../../protocol/model/permission.ts'
import type { TopicConfig } from '../../../../protocol/model/topic-config.ts'
import type { ImportJob } from './import-job.ts'
import { QueueCopy } from './queue-copy.ts'
import { placeQueues, queueKey } from './queue-layout.ts'
import { type QueueRange, rangesOf, type SourceBroker } from './source-broker.ts'

const APPEND_TIME =
  'It has LogAppendTime, so Kafka consumers get the time of the import as the time of each record. Let those that need the former times finish at the source.'

/** The topic on one broker of the source. */
export interface TopicPart {
  readonly source: SourceBroker
  readonly config: TopicConfig
}

/** A topic on one broker of the target, with the queues of the sources that it gets. */
export class TopicCopy {
  readonly topic: string
  /** Sorted by broker. */
  parts: readonly TopicPart[] = []
  readonly #progress: readonly QueueProgress[]
  readonly #queues = new Map<string, QueueCopy>()
  #places = new Map<string, number>()

  /** @param progress of the queues that the target has, by id */
  constructor(topic: string, progress: readonly QueueProgress[]) {
    this.topic = topic
    this.#progress = progress
    for (const [queueId, { mark }] of progress.entries())
      if (mark) this.#places.set(queueKey(mark.brokerName, mark.queueId), queueId)
  }

  /** Names of the brokers whose messages earlier runs have brought here. */
  get earlierSources(): string[] {
    return this.#progress.flatMap(({ mark }) => mark?.brokerName ?? [])
  }

  /** Whether the target has got messages of it. */
  get hasImported(): boolean {
    return [...this.#queues.values()].some(({ end }) => end > 0)
  }

  /** The settings of the first source, with the queues of all. */
  get config(): TopicConfig {
    const configs = this.parts.map(({ config }) => config)
    return {
      ...(configs[0] as TopicConfig),
      readQueueNums: highestOf(this.#places.values(), 0) + 1,
      writeQueueNums: configs.reduce((sum, { writeQueueNums }) => sum + writeQueueNums, 0),
      // one broker may be closed for its removal
      perm: configs.reduce((all, { perm }) => all | perm, 0),
    }
  }

  queueOf(brokerName: string, queueId: number): QueueCopy | undefined {
    return this.#queues.get(queueKey(brokerName, queueId))
  }

  /** The queues of one broker of the source, by their ids there. */
  queuesOf({ source, config }: TopicPart): QueueCopy[] {
    const count = Math.max(config.readQueueNums, config.writeQueueNums)
    return Array.from({ length: count }, (_, id) => this.queueOf(source.brokerName, id) as QueueCopy)
  }

  /** Gives new queues of the source their places. */
  update(parts: readonly TopicPart[], partitions: readonly Place[] | undefined): void {
    this.parts = parts
    const counts = parts.map(({ source: { brokerName }, config }) => ({ ...config, brokerName }))
    this.#places = placeQueues(counts, this.#places, partitions)
    for (const [key, queueId] of this.#places) {
      const from = { topic: this.topic, queueId: Number.parseInt(key, 10) }
      if (!this.#queues.has(key)) this.#queues.set(key, new QueueCopy(from, queueId, this.#progress[queueId]))
    }
  }

  /**
   * Asks the source how far its queues go, and reports what earlier runs have left out.
   * @returns why the topic cannot be imported, if so
   * @throws ClientError
   */
  async measure(job: ImportJob): Promise<string | undefined> {
    for (const { leftOutEarlier } of this.#queues.values())
      if (leftOutEarlier) job.report.leave(leftOutEarlier)
    for (const part of this.parts) {
      const refusal = await this.#measurePart(part)
      if (refusal) return refusal
    }
    if (this.parts.some(({ config }) => config.kafka?.get('message.timestamp.type') === 'LogAppendTime'))
      job.report.leave({ what: 'topic', name: `${this.topic} (times)`, reason: APPEND_TIME })
    // consumers at the target add retries and dead letters at any time
    if (job.options.append || job.accepted.has(this.topic) || groupOfTopic(this.topic) !== undefined)
      return undefined
    const isForeign = this.earlierSources.length === 0 && this.#progress.some(({ hasOthers }) => hasOthers)
    if (!isForeign || ![...this.#queues.values()].some(({ behind }) => behind > 0)) return undefined
    return 'It has other messages at the target. Delete it there, or use --append: groups then get all imported messages, also those that they have consumed.'
  }

  async #measurePart(part: TopicPart): Promise<string | undefined> {
    const { source, config } = part
    const queues = this.queuesOf(part)
    const ranges = await rangesOf(source, this.topic, queues.length).catch((error: unknown): QueueRange[] => {
      // the topic was deleted meanwhile
      if (error instanceof ClientError && error.code === 'topicNotExist') return []
      throw error
    })
    for (const [queueId, range] of ranges.entries()) {
      const queue = queues[queueId] as QueueCopy
      queue.range = range
      if (queue.conflict) return queue.conflict
      const unreadable = whyUnreadable(config, queueId)
      if (unreadable === undefined) continue
      if (queue.behind > 0) return unreadable
      // a queue may be closed after its import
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
