import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { RecordScan } from '../../../../protocol/message/record-scan.ts'
import { TOPIC_EXCHANGE } from '../../../amqp/model/types/definitions.ts'
import { isRoutedFor } from '../records/message-origin.ts'
import type { TopicAccess } from '../topics/topic-access.ts'
import type { Feeds } from './feeds.ts'

/** The bindings of the exchange, or the filters of sessions. */
export interface Audience {
  wants(topic: string): boolean
  /** @param isOriginal whether the message is as a client of another group has published it, and not from `RecordReader.convert` */
  take(message: QueueMessage, topic: string, isOriginal: boolean): void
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
    if (this.isWanted(name)) return
    if (topic) this.#feeds.skipAll(topic)
    this.#access.others?.prepare(name)
  }

  /** Opens, extends or closes the feed. */
  update(name: string): void {
    const topic = this.#access.ordinary(name)
    if (!this.#access.parts.engine.isServing) return
    this.#access.others?.update(name)
    if (!topic) return
    if (this.isWanted(name)) this.#feeds.open(topic, (record) => this.pass(record, name, true))
    else this.#feeds.close(name)
  }

  serving(): void {
    for (const { name } of this.#access.parts.topics.all()) this.update(name)
  }

  isWanted(name: string): boolean {
    return this.audiences.some((audience) => audience.wants(name))
  }

  /** @param isLocal whether the record is in the log of this broker */
  pass(record: RecordScan, name: string, isLocal: boolean): void {
    const { parts, reader } = this.#access
    const mark = reader.markOf(record)
    if (isRoutedFor(mark, parts.settings.brokerName)) return
    const isOriginal = mark !== undefined
    const message = isOriginal ? reader.originalOf(record) : reader.convert(record, TOPIC_EXCHANGE, name)
    this.#feeds.admit(message, isLocal ? record : undefined)
    // after a refusal, the record would be repeated for the earlier audiences too
    parts.engine.together(0, () => {
      for (const audience of this.audiences)
        if (audience.wants(name)) audience.take(message, name, isOriginal)
    })
  }
}
