import { ClientError } from '../../../client/client-error.ts'
import { NEW_TOPIC_QUEUES } from '../../../client/cluster/topic-route.ts'
import type { Message, Producer } from '../../../client/index.ts'
import type { PartitionLocation } from '../../../protocol/catalogue/partition-map.ts'
import { PropertyName } from '../../../protocol/message/message-properties.ts'
import type { MessageQueue } from '../../../protocol/model/message-queue.ts'
import { SystemTopic } from '../../../protocol/model/names.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import { spreadPartitionsOf } from '../../cluster/topic-partitions.ts'
import type { Partitioning, QueueRange } from '../../dialects/partitioning.ts'

/** The producer of `message send`, and the queues for its messages. */
export class Destination {
  readonly producer: Producer
  /** The queues selected by `--broker` and `--queue`. Undefined means all queues. */
  readonly queues: readonly MessageQueue[] | undefined
  readonly #partitioning: Partitioning
  readonly #cluster: Cluster
  #range: Promise<QueueRange> | undefined
  #loadedQueues: readonly MessageQueue[] | undefined

  constructor(
    cluster: Cluster,
    producer: Producer,
    partitioning: Partitioning,
    queues?: readonly MessageQueue[],
  ) {
    this.#cluster = cluster
    this.producer = producer
    this.queues = queues
    this.#partitioning = partitioning
    this.#loadedQueues = queues
  }

  /** Returns the queue for a message's key. Undefined if the producer should choose the queue. */
  async queueOf(
    { body, keys, properties: own, topic }: Message,
    hashKey: string | undefined,
  ): Promise<MessageQueue | undefined> {
    if (hashKey !== undefined && (this.queues || !this.#partitioning.isProtocolChosen)) return undefined
    const properties = new Map(Object.entries(own ?? {}))
    if (keys?.length) properties.set(PropertyName.KEYS, [keys].flat().join(' '))
    if (hashKey !== undefined) properties.set(PropertyName.SHARDING_KEY, hashKey)
    const index = await this.#partitioning.indexOf({ properties, body: () => Buffer.from(body) }, () => {
      this.#range ??= this.#rangeOf(topic)
      return this.#range
    })
    return index === undefined ? undefined : this.#loadedQueues?.[index]
  }

  async #rangeOf(topic: string): Promise<QueueRange> {
    this.#loadedQueues ??= await this.#load(topic)
    const queues = this.#loadedQueues
    const range = {
      count: queues.length,
      keepsKeysTogether: queues[0]?.brokerName === queues.at(-1)?.brokerName,
    }
    const spread = this.queues ? undefined : await spreadPartitionsOf(this.#cluster, topic)
    if (!spread) return range
    const indexes = new Map(
      queues.map(({ brokerName, queueId }, index) => [`${queueId} ${brokerName}`, index]),
    )
    const indexOf = ({ group, queueId }: PartitionLocation): number | undefined => {
      const index = indexes.get(`${queueId} ${group}`)
      if (index !== undefined || !spread.isPinned) return index
      throw new ClientError(
        'notFound',
        `the key belongs to queue ${queueId} of ${group}, which takes no messages now. To use any queue, add --partitioner rocketmq`,
      )
    }
    return { ...range, partitions: { places: spread.map.places, indexOf } }
  }

  /** Loads a topic's queues. If the first send will create the topic, returns the queues that it will get. */
  async #load(topic: string): Promise<readonly MessageQueue[]> {
    try {
      return await this.producer.queues(topic)
    } catch (error) {
      if (!(error instanceof ClientError) || error.code !== 'topicNotExist') throw error
      const template = await this.producer.queues(SystemTopic.AUTO_CREATE).catch(() => Promise.reject(error))
      return template
        .filter(({ queueId }) => queueId < NEW_TOPIC_QUEUES)
        .map((queue) => ({ ...queue, topic }))
    }
  }
}
