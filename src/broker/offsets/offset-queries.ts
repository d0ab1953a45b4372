import { MqError } from '../../base/errors.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { TimeBoundary } from '../../store/read/async-lookup.ts'
import type { SubscriptionGroupTable } from '../metadata/subscription-group-table.ts'
import type { TopicTable } from '../metadata/topic-table.ts'
import type { Producers } from '../producers/producers.ts'
import type { ConsumerOffsets } from './consumer-offsets.ts'
import type { ReadersAhead } from './readers-ahead.ts'
import { lowestOffset, resetStartFor, type StartParts, startFor } from './unread.ts'

/** Offset requests of clients and tools (docs/protocol/requests.md#offsets-and-messages). */
export class OffsetQueries {
  readonly #store: MessageStore
  readonly #producers: Producers
  readonly #topics: TopicTable
  readonly #groups: SubscriptionGroupTable
  readonly #offsets: ConsumerOffsets
  readonly #readersAhead: ReadersAhead
  readonly #starts: StartParts

  constructor(
    parts: StartParts & {
      store: MessageStore
      producers: Producers
      topics: TopicTable
      groups: SubscriptionGroupTable
      offsets: ConsumerOffsets
      readersAhead: ReadersAhead
    },
  ) {
    this.#store = parts.store
    this.#producers = parts.producers
    this.#topics = parts.topics
    this.#groups = parts.groups
    this.#offsets = parts.offsets
    this.#readersAhead = parts.readersAhead
    this.#starts = parts
  }

  /** Offset after the last message. 0 if the queue has never had one. */
  max({ topic, queueId }: TopicQueue): number {
    return this.#store.queues.existing(topic, queueId)?.maxOffset ?? 0
  }

  /**
   * Offset up to which groups may have consumed: also messages that are not confirmed yet, as a
   * slave delivers them earlier than its master.
   */
  consumableEnd({ topic, queueId }: TopicQueue): number {
    return this.#store.queues.existing(topic, queueId)?.nextOffset ?? 0
  }

  min({ topic, queueId }: TopicQueue): number {
    return this.#store.queues.existing(topic, queueId)?.minOffset ?? 0
  }

  /** Like `min`, but with the kept records that a group gets. Without a group: with all of them. */
  minFor(group: string | undefined, { topic, queueId }: TopicQueue): number {
    const queue = this.#store.queues.existing(topic, queueId)
    if (!queue) return 0
    return group === undefined ? lowestOffset(this.#starts, queue) : startFor(this.#starts, group, queue)
  }

  /** See `KeptRecords.startOf`. */
  kafkaMin({ topic, queueId }: TopicQueue): number {
    const queue = this.#store.queues.existing(topic, queueId)
    return queue ? this.#starts.kept.startOf(queue) : 0
  }

  /** See `resetStartFor`. */
  resetMin(group: string, { topic, queueId }: TopicQueue): number {
    const queue = this.#store.queues.existing(topic, queueId)
    return queue ? resetStartFor(this.#starts, group, queue) : 0
  }

  /** See `Producers.afterSkipped`. */
  afterSkipped({ topic, queueId }: TopicQueue, offset: number): number {
    const queue = this.#producers.table.size > 0 ? this.#store.queues.existing(topic, queueId) : undefined
    return queue ? this.#producers.afterSkipped(queue, offset) : offset
  }

  /** Whether a consumer at an offset may get a message now. Default: the start of the queue. */
  hasMessagesFrom({ topic, queueId }: TopicQueue, offset: number | undefined): boolean {
    const producers = this.#producers
    const queue = this.#store.queues.existing(topic, queueId)
    if (!queue) return false
    return producers.stableEnd(queue) > producers.afterSkipped(queue, offset ?? queue.minOffset)
  }

  /**
   * Returns the first offset stored at or after a time, or the last at or before it. See
   * `AsyncLookup.offsetByTime`.
   */
  async byTime({ topic, queueId }: TopicQueue, timestampMs: number, boundary: TimeBoundary): Promise<number> {
    const queue = this.#store.queues.existing(topic, queueId)
    return queue
      ? this.#store.search.offsetByTime(queue, this.#store.time.momentMs(timestampMs), boundary)
      : 0
  }

  /** Returns the first offset from `resetMin` on that was stored at or after a time. 0: `resetMin`. */
  async firstSince(group: string, place: TopicQueue, timestampMs: number): Promise<number> {
    const queue = this.#store.queues.existing(place.topic, place.queueId)
    const start = this.resetMin(group, place)
    if (queue && start < queue.minOffset) {
      if (timestampMs === 0) return start
      const kept = await this.#starts.kept.firstSince(queue, this.#store.time.momentMs(timestampMs))
      if (kept) return kept.offset
    }
    return Math.max(await this.byTime(place, timestampMs, 'LOWER'), start)
  }

  /** Store time of a queue's oldest message. -1 if the queue is empty. */
  async earliestStoredMs({ topic, queueId }: TopicQueue): Promise<number> {
    const queue = this.#store.queues.existing(topic, queueId)
    return (queue && (await this.#store.search.storedMsAt(queue, queue.minOffset))) ?? -1
  }

  /**
   * Returns a group's offset in a queue.
   * @param isZeroAllowed whether a group without an offset may start at 0 of a young queue
   * @throws MqError notFound if the group has no offset; the client then uses its own settings
   */
  consumerOffset(group: string, { topic, queueId }: TopicQueue, isZeroAllowed: boolean): number {
    const committed = this.#offsets.find(group, topic)?.get(queueId)
    if (committed !== undefined) {
      const offset = this.afterSkipped({ topic, queueId }, committed)
      this.#readersAhead.told(group, { topic, queueId }, offset)
      return offset
    }
    this.#readersAhead.begins(group, { topic, queueId })
    if (isZeroAllowed && this.isYoung({ topic, queueId })) return 0
    throw noOffset(group, { topic, queueId })
  }

  /**
   * Commits a group's offset in a queue.
   * @throws MqError groupNotExist, topicNotExist, invalidParameter
   */
  commit(group: string, { topic, queueId }: TopicQueue, offset: number): void {
    if (!this.#groups.get(group))
      throw new MqError('groupNotExist', `subscription group ${group} does not exist`)
    const { config, queues, readQueueNums } = this.#topics.require(topic)
    const queueNums = Math.max(readQueueNums, config.writeQueueNums)
    if (!Number.isSafeInteger(queueId) || queueId < 0 || queueId >= queueNums) {
      throw new MqError(
        'invalidParameter',
        `topic ${topic} has no queue ${queueId} (number of queues: ${queueNums})`,
      )
    }
    // the client may have read more from the master than this slave has
    const max = this.#topics.isCopy
      ? Number.MAX_SAFE_INTEGER
      : this.#store.queues.queue(queues, queueId).nextOffset
    if (!Number.isSafeInteger(offset) || offset < 0 || offset > max) {
      throw new MqError(
        'invalidParameter',
        `the offset must be from 0 to ${max} in queue ${queueId} of topic ${topic}, got ${offset}`,
      )
    }
    if (this.#offsets.hasReset(group, topic, queueId)) return
    const offsets = this.#offsets.of(group, topic)
    // clients may commit their start before their first pull
    if (!this.#topics.isCopy && offsets.get(queueId) === undefined) offsets.noteStart(queueId, offset)
    offsets.commit(queueId, offset)
  }

  /**
   * Whether the queue still has its first message, and in memory. New groups then start with it
   * (docs/protocol/requests.md#offsets-and-messages).
   */
  isYoung({ topic, queueId }: TopicQueue): boolean {
    const queue = this.#store.queues.existing(topic, queueId)
    if (!queue || queue.maxOffset === 0 || queue.minOffset > 0) return false
    const entry = queue.entrySync(0)
    const { hotDistanceBytes } = this.#store.settings.readLimits
    return entry !== undefined && this.#store.confirmedEnd - entry.physicalOffset <= hotDistanceBytes
  }
}

export function noOffset(group: string, { queueId, topic }: TopicQueue): MqError {
  return new MqError('notFound', `group ${group} has no offset in queue ${queueId} of topic ${topic}`)
}
