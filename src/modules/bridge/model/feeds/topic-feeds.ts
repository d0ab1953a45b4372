import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { RecordScan } from '../../../../protocol/message/record-scan.ts'
import { TOPIC_EXCHANGE } from '../../../amqp/model/types/definitions.ts'
import { isRoutedFor } from '../records/message-origin.ts'
import type { TopicAccess } from '../topics/topic-access.ts'
import type { Feeds } from './feeds.ts'

/** A receiver of the messages that feeds read from topics: the `amq.topic` bindings, or the MQTT sessions. */
export interface FeedConsumer {
  subscribesTo(topic: string): boolean
  /** Receives a topic's message. @param isOriginal whether it was restored to its published form, not converted */
  onTopicMessage(message: QueueMessage, topic: string, isOriginal: boolean): void
}

/** Keeps one feed open for each topic that a binding or an MQTT session subscribes to. */
export class TopicFeeds {
  readonly consumers: FeedConsumer[] = []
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
   * Call right before a consumer subscribes to a topic, so that it gets only new messages.
   * @throws MqError storeUnreadable
   */
  prepare(name: string): void {
    const topic = this.#access.ordinaryTopic(name)
    if (this.isWanted(name)) return
    if (topic) this.#feeds.skipAll(topic)
    this.#access.others?.prepare(name)
  }

  /** Opens, extends or closes a topic's feed to match its current queues and subscribers. */
  update(name: string): void {
    const topic = this.#access.ordinaryTopic(name)
    if (!this.#access.parts.engine.isServing) return
    this.#access.others?.update(name)
    if (!topic) return
    if (this.isWanted(name)) this.#feeds.open(topic, (record) => this.dispatchRecord(record, name, true))
    else this.#feeds.close(name)
  }

  serving(): void {
    for (const { name } of this.#access.parts.topics.all()) this.update(name)
  }

  isWanted(name: string): boolean {
    return this.consumers.some((audience) => audience.subscribesTo(name))
  }

  /** Passes a record to the subscribed consumers. @param isLocal whether the record is in this broker's log */
  dispatchRecord(record: RecordScan, name: string, isLocal: boolean): void {
    const { parts, reader } = this.#access
    const mark = reader.markOf(record)
    if (isRoutedFor(mark, parts.settings.brokerName)) return
    const isOriginal = mark !== undefined
    const message = isOriginal ? reader.originalOf(record) : reader.convert(record, TOPIC_EXCHANGE, name)
    this.#feeds.admit(message, isLocal ? record : undefined)
    // Check for room once for all consumers, or a retry after a refusal would give earlier ones a duplicate.
    parts.engine.withSingleCheck(0, () => {
      for (const audience of this.consumers)
        if (audience.subscribesTo(name)) audience.onTopicMessage(message, name, isOriginal)
    })
  }
}
