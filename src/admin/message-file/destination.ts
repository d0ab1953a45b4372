import { ClientError } from '../../client/client-error.ts'
import { NEW_TOPIC_QUEUES } from '../../client/cluster/topic-route.ts'
import type { Message, Producer } from '../../client/index.ts'
import { PropertyName } from '../../protocol/message/message-properties.ts'
import type { MessageQueue } from '../../protocol/model/message-queue.ts'
import { SystemTopic } from '../../protocol/model/names.ts'
import type { Partitioning } from '../dialects/partitioning.ts'

/** The producer of `message send`, and the queues for its messages. */
export class Destination {
  readonly producer: Producer
  /** Those that `--broker` and `--queue` leave. Undefined: all. */
  readonly queues: readonly MessageQueue[] | undefined
  readonly #partitioning: Partitioning
  #loaded: readonly MessageQueue[] | undefined

  constructor(producer: Producer, partitioning: Partitioning, queues?: readonly MessageQueue[]) {
    this.producer = producer
    this.queues = queues
    this.#partitioning = partitioning
    this.#loaded = queues
  }

  /** The queue for the key of a message. Undefined if the producer chooses, also by `hashKey`. */
  async queueOf(
    { body, keys, properties: own, topic }: Message,
    hashKey: string | undefined,
  ): Promise<MessageQueue | undefined> {
    if (hashKey !== undefined && (this.queues || !this.#partitioning.isChosen)) return undefined
    const properties = new Map(Object.entries(own ?? {}))
    if (keys?.length) properties.set(PropertyName.KEYS, [keys].flat().join(' '))
    if (hashKey !== undefined) properties.set(PropertyName.SHARDING_KEY, hashKey)
    const index = await this.#partitioning.indexOf(
      { properties, body: () => Buffer.from(body) },
      async () => {
        this.#loaded ??= await this.#load(topic)
        const queues = this.#loaded
        return { count: queues.length, isOneBroker: queues[0]?.brokerName === queues.at(-1)?.brokerName }
      },
    )
    return index === undefined ? undefined : this.#loaded?.[index]
  }

  /** For a topic that the first send creates, the queues that it will get. */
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
