import { TOPIC_RULES } from '../../../../base/release.ts'
import { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { RecordScan } from '../../../../protocol/message/record-scan.ts'
import { MQTT_NAME, MQTT_RETAIN } from '../../../../protocol/model/kafka-settings.ts'
import { ownLevelOf, wordOfLevel } from '../../../../protocol/model/topic-spellings.ts'
import { TOPIC_EXCHANGE } from '../../../amqp/model/types/definitions.ts'
import { routingKeyOfName } from '../../../mqtt/model/types/foreign.ts'
import { SESSION_FORMAT } from '../../../mqtt/model/types/names.ts'
import { doneAt, isDoneFor, ROUTED_EVERYWHERE, routedAt } from '../records/message-origin.ts'
import type { TopicAccess } from '../topics/topic-access.ts'
import type { Feeds } from './feeds.ts'

/** A topic's message under one spelling of the topic's name. It is valid only during `onTopicMessage`. */
export interface FedMessage {
  message: QueueMessage
  /** The spelling, as the first level of an MQTT name. */
  level: string
  /** The whole routing key, which can be too long for `message.key`. Undefined if the record has no valid name. */
  key: string | undefined
  /** Whether an MQTT client or a record's key has named the message. */
  hasMqttName: boolean
  /** Whether a producer has written the record. If not, the message is restored to its published form. */
  isRecord: boolean
  /** Whether the message was published under this spelling, at another broker group. */
  isAsPublished: boolean
  isRetained: boolean
}

/** A receiver of the messages that feeds read from topics: the `amq.topic` bindings, or the MQTT sessions. */
export interface FeedConsumer {
  /** @param level a spelling of a topic, as the first level of an MQTT name */
  subscribesTo(level: string): boolean
  /** Called if any consumer subscribes to the spelling, or if the message is to be retained. */
  onTopicMessage(fed: FedMessage): void
}

/** Keeps one feed open for each topic that a binding or an MQTT session subscribes to, or that retains messages. */
export class TopicFeeds {
  readonly consumers: FeedConsumer[] = []
  readonly #access: TopicAccess
  readonly #feeds: Feeds
  readonly #fed: FedMessage = {
    message: new QueueMessage(),
    level: '',
    key: undefined,
    hasMqttName: false,
    isRecord: true,
    isAsPublished: false,
    isRetained: false,
  }

  constructor(access: TopicAccess, feeds: Feeds) {
    const { policies, topics } = access.parts
    this.#access = access
    this.#feeds = feeds
    topics.follow((configs) => {
      for (const { topicName } of configs) this.update(topicName)
    })
    policies.onChanged = (name) => this.update(name)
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
    if (!this.isWanted(name)) this.#feeds.close(name)
    else this.#feeds.open(topic, (record) => this.dispatchRecord(record, name, true), this.startsAtEnd(name))
  }

  /**
   * Whether a feed that has never run skips the existing records. It does if it may begin without `prepare`: by a topic
   * setting, or for a subscription to the topic's Kafka name that a release before 0.13.0 has stored.
   * @param mayBeInherited false if such subscriptions have got their feeds already
   */
  startsAtEnd(name: string, mayBeInherited = true): boolean {
    if (this.isSubscribed(name)) return false
    return (mayBeInherited && !this.#isUpgraded) || !this.isSubscribed(ownLevelOf(name))
  }

  /** Whether no release before 0.13.0 can lead this group any more. */
  get #isUpgraded(): boolean {
    return this.#access.parts.store.features.state.levelMin >= TOPIC_RULES.level
  }

  serving(): void {
    for (const { name } of this.#access.parts.topics.all()) this.update(name)
  }

  isWanted(name: string): boolean {
    if (this.isSubscribed(name) || this.isSubscribed(ownLevelOf(name))) return true
    return (this.#access.settingsOf(name).get(MQTT_RETAIN) ?? 'none') !== 'none'
  }

  /** Whether a consumer subscribes to this spelling of a topic. */
  isSubscribed(level: string): boolean {
    for (const consumer of this.consumers) if (consumer.subscribesTo(level)) return true
    return false
  }

  /**
   * Returns the `ROUTED_MARK` for a message that is published under a spelling of its topic. The subscribers of the
   * other spelling get it from the feed, which needs the message's origin.
   */
  markFor(topic: string, nameOrKey: string): string {
    const own = ownLevelOf(topic)
    const { mark, parts } = this.#access
    if (own === topic) return mark
    const group = parts.settings.brokerName
    if (this.isSubscribed(spellingIn(nameOrKey, topic) === topic ? own : topic)) return routedAt(group)
    // After a failover, an older release would not know `doneAt`, and deliver the message again.
    return mark !== ROUTED_EVERYWHERE && this.#isUpgraded ? doneAt(group) : mark
  }

  /** Passes a record to the subscribed consumers. @param isLocal whether the record is in this broker's log */
  dispatchRecord(record: RecordScan, name: string, isLocal: boolean): void {
    const { parts, reader } = this.#access
    const mark = reader.feedMarkOf(record)
    if (isDoneFor(mark, parts.settings.brokerName, name)) return
    const [own, isRetained] = [ownLevelOf(name), this.#read(record, name, mark === undefined)]
    const { isRecord, message } = this.#fed
    const published = isRecord ? undefined : spellingIn(message.key, name)
    const routed = published && mark === routedAt(parts.settings.brokerName) ? published : undefined
    this.#feeds.admit(message, isLocal ? record : undefined)
    // Check for room once for all consumers, or a retry after a refusal would give earlier ones a duplicate.
    parts.engine.withSingleCheck(0, () => {
      for (const level of own === name ? [name] : [own, name])
        if (level !== routed) this.#passOn(level, level === published, isRetained && level === own)
    })
  }

  /** Reads a record into `#fed`. @returns whether it is to be retained */
  #read(record: RecordScan, topic: string, isRecord: boolean): boolean {
    const [fed, { reader }] = [this.#fed, this.#access]
    fed.isRecord = isRecord
    if (!isRecord) {
      fed.message = reader.originalOf(record)
      fed.hasMqttName = fed.message.format === SESSION_FORMAT
      fed.key = fed.hasMqttName ? routingKeyOfName(fed.message.key) : fed.message.key
      return false
    }
    const settings = this.#access.settingsOf(topic)
    fed.message = reader.convert(record, TOPIC_EXCHANGE, topic, settings.get(MQTT_NAME) === 'key')
    fed.key = reader.wholeKey
    fed.hasMqttName = reader.hasNameFromKey
    const retention = settings.get(MQTT_RETAIN)
    return retention === 'all' || (retention === 'header' && reader.asksToBeRetained)
  }

  /** Gives `#fed` to the consumers under one spelling of its topic. All spellings have the same length. */
  #passOn(level: string, isAsPublished: boolean, isRetained: boolean): void {
    if (!isRetained && !this.isSubscribed(level)) return
    const [fed, word] = [this.#fed, wordOfLevel(level)]
    const { key, message } = fed
    message.key = (message.format === SESSION_FORMAT ? level : word) + message.key.slice(level.length)
    fed.key = key && word + key.slice(level.length)
    fed.level = level
    fed.isAsPublished = isAsPublished
    fed.isRetained = isRetained
    for (const consumer of this.consumers) consumer.onTopicMessage(fed)
  }
}

/** Returns the spelling of its topic with which an MQTT name or a routing key begins, as an MQTT level. */
function spellingIn(nameOrKey: string, topic: string): string {
  return nameOrKey.startsWith(topic) ? topic : ownLevelOf(topic)
}
