import type { RecordScan } from '../../../protocol/message/record-scan.ts'
import { TOPIC_EXCHANGE } from '../../exchanges/model/definitions.ts'
import type { QueueMessage } from '../../queues/model/queue-message.ts'
import type { TopicAccess } from '../topics/topic-access.ts'
import type { Feeds } from './feeds.ts'

/** The bindings of the exchange, or the filters of sessions. */
export interface Audience {
  wants(topic: string): boolean
  /** @param message from `RecordReader.convert` */
  take(message: QueueMessage, topic: string): void
}

/** Keeps one feed for each topic that any audience wants. */
export class TopicFeeds {
  readonly audiences: Audience[] = []
  readonly #access: TopicAccess
  readonly #feeds: Feeds

  constructor(access: TopicAccess, feeds: Feeds) {
    const { topics } = access.parts
    this.#access = access
    this.#feeds = feeds
    topics.follow((configs) => {
      for (const { topicName } of configs) this.update(topicName)
    })
    topics.followRemovals(({ name }) => feeds.close(name))
  }

  /**
   * Call this right before an audience begins to want a topic, so that it gets only new messages.
   * @throws MqError storeUnreadable
   */
  prepare(name: string): void {
    const topic = this.#access.ordinary(name)
    if (topic && !this.#isWanted(name)) this.#feeds.skipAll(topic)
  }

  /** Opens, extends or closes the feed. */
  update(name: string): void {
    const topic = this.#access.ordinary(name)
    if (!topic || !this.#access.parts.engine.isServing) return
    if (this.#isWanted(name)) this.#feeds.open(topic, (record) => this.#pass(record, name))
    else this.#feeds.close(name)
  }

  serving(): void {
    for (const { name } of this.#access.parts.topics.all()) this.update(name)
  }

  #isWanted(name: string): boolean {
    return this.audiences.some((audience) => audience.wants(name))
  }

  #pass(record: RecordScan, name: string): void {
    const { reader } = this.#access
    if (reader.isRouted(record)) return
    const message = reader.convert(record, TOPIC_EXCHANGE, name)
    this.#feeds.admit(message, record)
    for (const audience of this.audiences) if (audience.wants(name)) audience.take(message, name)
  }
}
