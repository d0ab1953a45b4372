import { MqError, messageOf } from '../../../../../base/errors.ts'
import { QUEUES_FORMAT_FEATURE } from '../../../../../broker/queues/journal/queue-topic.ts'
import { idOf } from '../../../../../broker/tables/metadata/topic-ids.ts'
import type { Topic } from '../../../../../broker/tables/metadata/topic-table.ts'
import { DIVERTED_PROPERTIES_BYTES_MAX } from '../../../../../broker/topics/message/stored-properties.ts'
import { QueueWatches } from '../../../../../broker/topics/view/queue-watches.ts'
import { PropertyName } from '../../../../../protocol/message/message-properties.ts'
import type { PropertyScan } from '../../../../../protocol/message/property-scan.ts'
import { isLiteParent, liteExpirationOf } from '../../../../../protocol/model/lite-attributes.ts'
import {
  checkLiteTopic,
  checkLmq,
  isLiteTopicName,
  isLmqName,
  LITE_TOPIC_PROPERTY,
  LMQ_PREFIX,
  lightNameOf,
  parseLightName,
} from '../../../../../protocol/model/lite-names.ts'
import { groupOfTopic, isSystemTopic } from '../../../../../protocol/model/names.ts'
import { expire } from './expiry.ts'
import { LightQueueFamilies, LMQ_FAMILY } from './families.ts'
import type { LightQueueFamily } from './family.ts'
import { Indexer } from './indexer.ts'
import { LightQueue } from './light-queue.ts'
import type { LiteParts } from './lite-parts.ts'

/** Interval between expiry passes: the default of RocketMQ's `liteTtlCheckInterval`. */
const EXPIRY_PAUSE_MS = 120_000

/** A light queue that a request names, with its family. */
export interface LocatedQueue {
  /** The queue's full name, which begins with `%LMQ%`. */
  readonly topic: string
  readonly family: LightQueueFamily
  /** The light queue; an empty one if it does not exist. */
  readonly queue: LightQueue
  /** Whether the index is still catching up with the log. Clients may then have offsets beyond the queue's end. */
  readonly isBehind: boolean
}

/** Runs the indexers while the queue engine is serving, and finds light queues by name. */
export class LightIndex {
  readonly families: LightQueueFamilies
  readonly #parts: LiteParts
  readonly #onQueueChanged: (topic: string) => void
  /** The indexers by parent topic. The LMQ indexer has the key undefined. */
  readonly #indexers = new Map<Topic | undefined, Indexer>()
  #watches: QueueWatches | undefined

  /** @param changed called with the full name of a light queue that has got a message, or is deleted */
  constructor(parts: LiteParts, changed: (topic: string) => void) {
    const { engine, topics } = parts
    this.#parts = parts
    this.#onQueueChanged = changed
    this.families = new LightQueueFamilies(parts)
    engine.listen({ serving: () => this.#start(), reset: () => this.stop() })
    topics.follow((configs) => {
      if (engine.isServing)
        for (const { topicName } of configs) this.#updateIndexersFor(topics.get(topicName))
    })
    topics.followRemovals((topic) => this.#dropTopic(topic))
  }

  /** Whether a name refers to a light queue. An ordinary topic with the same name as an LMQ hides that LMQ. */
  has(topic: string): boolean {
    const { settings, topics } = this.#parts
    if (!topic.startsWith(LMQ_PREFIX)) return false
    return (
      parseLightName(topic) !== undefined || (settings.enableLmq && isLmqName(topic) && !topics.get(topic))
    )
  }

  /** @throws as `familyOf` */
  locate(topic: string): LocatedQueue {
    const { liteTopic: name = topic, parent } = parseLightName(topic) ?? {}
    const { family, isBehind } = this.#indexerOf(parent)
    return { topic, family, isBehind, queue: family.queues.get(name) ?? new LightQueue(name) }
  }

  /** @throws MqError topicNotExist, invalidParameter; busy unless this broker serves the queues */
  familyOf(parent: string): LightQueueFamily {
    return this.#indexerOf(parent).family
  }

  indexesTopic(topic: Topic): boolean {
    return isLiteParent(topic.config) || this.#feedsLmqs(topic)
  }

  /**
   * Refuses a message that could not be added to its light queues.
   * @param bytes size of the message's properties
   * @throws MqError messageIllegal, notWritable; notSupported below the feature level
   */
  checkSend(topic: Topic, scan: PropertyScan, bytes: number): void {
    const liteTopic = isLiteParent(topic.config) ? scan.optionalText(LITE_TOPIC_PROPERTY) : undefined
    const lmqs = this.#feedsLmqs(topic) ? scan.optionalText(PropertyName.INNER_MULTI_DISPATCH) : undefined
    if (!liteTopic && !lmqs) return
    if (liteTopic) checkLiteTopic(liteTopic)
    for (const name of lmqs?.split(',') ?? []) checkLmq(name)
    if (bytes > DIVERTED_PROPERTIES_BYTES_MAX)
      throw new MqError(
        'messageIllegal',
        `the properties of a message for a lite topic or LMQ may have at most ${DIVERTED_PROPERTIES_BYTES_MAX} bytes, got ${bytes}`,
      )
    this.#parts.store.features.use(QUEUES_FORMAT_FEATURE)
    this.families.checkRoom()
  }

  stop(): void {
    for (const indexer of this.#indexers.values()) indexer.stop()
    this.#indexers.clear()
  }

  #indexerOf(parent: string | undefined): Indexer {
    const topic = parent === undefined ? undefined : this.#parts.topics.require(parent)
    if (topic && !isLiteParent(topic.config))
      throw new MqError(
        'invalidParameter',
        `topic ${parent} has no lite topics: it needs the attribute message.type=LITE`,
      )
    const indexer = this.#indexers.get(topic)
    if (indexer) return indexer
    throw new MqError('busy', 'this broker is loading its lite topics and LMQs, or is a replica. Try again')
  }

  #start(): void {
    const { settings, topics } = this.#parts
    if (settings.enableLmq) this.#ensureIndexer(undefined)
    for (const topic of topics.all()) this.#updateIndexersFor(topic)
    const used = new Set(Array.from(this.#indexers.values(), ({ family }) => family))
    for (const [id, family] of this.families.all)
      if (id !== LMQ_FAMILY && !used.has(family)) this.families.delete(id)
  }

  #updateIndexersFor(topic: Topic | undefined): void {
    if (!topic) return
    if (isLiteParent(topic.config) && isProducerTopic(topic)) this.#ensureIndexer(topic).follow(topic)
    else this.#dropTopic(topic)
    if (this.#feedsLmqs(topic)) this.#ensureIndexer(undefined).follow(topic)
  }

  #feedsLmqs(topic: Topic): boolean {
    return this.#parts.settings.enableLmq && isProducerTopic(topic)
  }

  #dropTopic(topic: Topic): void {
    this.#indexers.get(topic)?.stop()
    if (this.#indexers.delete(topic) && this.#parts.engine.isServing) this.families.delete(idOf(topic))
  }

  #ensureIndexer(parent: Topic | undefined): Indexer {
    const { families } = this
    if (!this.#watches) {
      this.#watches = new QueueWatches(this.#parts)
      this.#parts.scope.every(EXPIRY_PAUSE_MS, () => this.#expire())
    }
    const indexer =
      this.#indexers.get(parent) ??
      new Indexer({
        ...{ ...this.#parts, families, watches: this.#watches },
        family: families.of(parent ? idOf(parent) : LMQ_FAMILY),
        namesOf: parent ? liteTopicsOf : lmqsOf,
        changed: (name) => this.#onQueueChanged(parent ? lightNameOf(parent.name, name) : name),
      })
    this.#indexers.set(parent, indexer)
    return indexer
  }

  async #expire(): Promise<void> {
    for (const [parent, indexer] of this.#indexers)
      await expire(this.#parts, indexer, parent ? liteExpirationOf(parent.config) : 0).catch((error) =>
        this.#parts.log.warn({ error: messageOf(error) }, 'could not expire lite topics or LMQs; retrying'),
      )
  }
}

/** Whether producers send to this topic. Copies in system, retry and dead-letter topics must not be indexed again. */
function isProducerTopic({ name }: Topic): boolean {
  return !isSystemTopic(name) && groupOfTopic(name) === undefined
}

function liteTopicsOf(properties: PropertyScan): string[] | undefined {
  const name = properties.optionalText(LITE_TOPIC_PROPERTY)
  return name && isLiteTopicName(name) ? [name] : undefined
}

function lmqsOf(properties: PropertyScan): string[] | undefined {
  const names = properties.optionalText(PropertyName.INNER_MULTI_DISPATCH)?.split(',').filter(isLmqName)
  // Copy each name, because a substring would keep the whole string in memory.
  return names?.length ? Array.from(new Set(names), (name) => Buffer.from(name).toString()) : undefined
}
