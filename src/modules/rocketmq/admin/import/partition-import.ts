import { isDeepStrictEqual } from 'node:util'
import { mapConcurrently } from '../../../../admin/cluster/many-requests.ts'
import {
  describePartitionsAt,
  isIdentityMapping,
  pinnedPartitionsAt,
} from '../../../../admin/cluster/topic-partitions.ts'
import type { PartitionLocation } from '../../../../protocol/catalogue/partition-map.ts'
import type { BrokerImport } from './broker-import.ts'
import type { ImportJob } from './import-job.ts'
import type { SourceBroker } from './source-broker.ts'

interface TargetQueue {
  readonly broker: BrokerImport
  readonly queueId: number
}

/** Preserves the partition numbers of Kafka topics that span several broker groups of the source. */
export class PartitionImport {
  readonly #job: ImportJob
  readonly #brokers: readonly BrokerImport[]
  readonly #partitions = new Map<string, readonly PartitionLocation[]>()
  /** Each topic's queue counts when its partitions were last read; used to detect changes. */
  readonly #queueCounts = new Map<string, string>()

  constructor(job: ImportJob, brokers: readonly BrokerImport[]) {
    this.#job = job
    this.#brokers = brokers
  }

  /** @returns the source's queue of each partition, for the topics in which partition n is not queue n */
  async read(
    sources: readonly SourceBroker[],
    topics: ReadonlySet<string>,
  ): Promise<ReadonlyMap<string, readonly PartitionLocation[]>> {
    await mapConcurrently([...topics], async (topic) => {
      const shape = sources.map(({ held }) => held.configs.get(topic)?.readQueueNums).join()
      const source = sources.find(({ held }) => held.knowsKafka && held.configs.has(topic))
      if (!source || shape === this.#queueCounts.get(topic)) return
      const map = await pinnedPartitionsAt(source.servers, source.address, topic)
      if (map && !isIdentityMapping(map)) this.#partitions.set(topic, map.places)
      else this.#partitions.delete(topic)
      this.#queueCounts.set(topic, shape)
    })
    return this.#partitions
  }

  /**
   * Creates the queues in the order of the partitions, because the target gives each new queue the next number.
   * @returns the names of the new topics
   */
  async create(): Promise<string[]> {
    if (this.#job.options.dryRun) return []
    const topics = Array.from(this.#partitions, ([topic, places]) => {
      const queues = places.flatMap((place) => this.#targetOf(topic, place) ?? [])
      return { topic, queues, runEnds: queues.filter(({ broker }, at) => broker !== queues[at + 1]?.broker) }
    })
    const created: (readonly string[])[] = []
    for (let run = 0; topics.some(({ runEnds }) => run < runEnds.length); run++)
      for (const broker of this.#brokers) {
        const counts = topics.flatMap(({ runEnds: { [run]: last }, topic }) =>
          last?.broker === broker ? [[topic, last.queueId + 1] as const] : [],
        )
        created.push(await broker.createQueues(new Map(counts)))
      }
    await mapConcurrently(topics, ({ queues, topic }) => this.#checkPartitionOrder(topic, queues))
    return created.flat()
  }

  #targetOf(topic: string, place: PartitionLocation): TargetQueue | undefined {
    for (const broker of this.#brokers) {
      const queueId = broker.queueIdOf(topic, place)
      if (queueId !== undefined) return { broker, queueId }
    }
    return undefined
  }

  async #checkPartitionOrder(topic: string, queues: readonly TargetQueue[]): Promise<void> {
    // Ask the broker that made the last change, because its catalogue copy is complete.
    const last = queues.at(-1)?.broker.target.broker
    if (!last) return
    const wanted = queues.map(({ broker, queueId }) => ({ group: broker.target.broker.brokerName, queueId }))
    const found =
      (await describePartitionsAt(this.#job.context.cluster, last.address, topic))?.map.places ??
      wanted.map((_, queueId) => ({ group: last.brokerName, queueId }))
    if (wanted.length === this.#partitions.get(topic)?.length && isDeepStrictEqual(found, wanted)) return
    this.#job.report.addSkipped({
      what: 'topic',
      name: `${topic} (partition numbers)`,
      reason:
        'It has other partitions at the target, so Kafka keys move. To keep them, delete the topic at the target, and import it into one broker or one catalogue.',
    })
  }
}
