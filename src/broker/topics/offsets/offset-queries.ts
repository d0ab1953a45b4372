import { MqError } from '../../../base/errors.ts'
import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { TimeBoundary } from '../../../store/read/async-lookup.ts'
import type { SubscriptionGroupTable } from '../../tables/metadata/subscription-group-table.ts'
import type { TopicTable } from '../../tables/metadata/topic-table.ts'
import type { QueueViews } from '../view/queue-views.ts'
import type { ConsumerOffsets } from './consumer-offsets.ts'
import type { ReadersAhead } from './readers-ahead.ts'

/** Offset requests of clients and tools (docs/protocol/requests.md#offsets-and-messages). */
export class OffsetQueries {
  readonly #store: MessageStore
  readonly #views: QueueViews
  readonly #topics: TopicTable
  readonly #groups: SubscriptionGroupTable
  readonly #offsets: ConsumerOffsets
  readonly #readersAhead: ReadersAhead

  constructor(parts: {
    store: MessageStore
    views: QueueViews
    topics: TopicTable
    groups: SubscriptionGroupTable
    offsets: ConsumerOffsets
    readersAhead: ReadersAhead
  }) {
    this.#store = parts.store
    this.#views = parts.views
    this.#topics = parts.topics
    this.#groups = parts.groups
    this.#offsets = parts.offsets
    this.#readersAhead = parts.readersAhead
  }

  /** Offset after the last message. 0 if the queue has never had one. */
  max({ topic, queueId }: TopicQueue): number {
    return this.#store.queues.existing(topic, queueId)?.maxOffset ?? 0
  }

  /**
   * Highest offset that a group may have reached. It includes unconfirmed messages, because a slave delivers them
   * earlier than its master.
   */
  consumableEnd({ topic, queueId }: TopicQueue): number {
    return this.#store.queues.existing(topic, queueId)?.nextOffset ?? 0
  }

  min(queue: TopicQueue): number {
    return this.#views.at(queue)?.start ?? 0
  }

  /** Returns the first offset stored at or after a time, or the last at or before it. */
  async byTime(queue: TopicQueue, timestampMs: number, boundary: TimeBoundary): Promise<number> {
    return this.#views.at(queue)?.offsetAt(timestampMs, boundary) ?? 0
  }

  /** Store time of a queue's oldest message. -1 if the queue is empty. */
  async earliestStoredMs(queue: TopicQueue): Promise<number> {
    return (await this.#views.at(queue)?.storedMsFrom()) ?? -1
  }

  /**
   * Returns a group's offset in a queue.
   * @param isZeroAllowed whether a group without an offset may start at 0 if the queue `isYoung`
   * @throws MqError notFound if the group has no offset; the client then uses its own settings
   */
  consumerOffset(group: string, { topic, queueId }: TopicQueue, isZeroAllowed: boolean): number {
    const committed = this.#offsets.find(group, topic)?.get(queueId)
    if (committed !== undefined) {
      const offset = this.#views.resumeAt({ topic, queueId }, committed)
      this.#readersAhead.recordLookup(group, { topic, queueId }, offset)
      return offset
    }
    if (isZeroAllowed && this.isYoung({ topic, queueId })) return 0
    throw noOffsetError(group, { topic, queueId })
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
    // A slave cannot limit the offset: the client may have read more from the master than the slave has.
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
    const offsets = this.#offsets.forClientRequest(group, topic)
    // Clients may commit their start offset before their first pull.
    if (!this.#topics.isCopy && offsets.get(queueId) === undefined) offsets.recordReadStart(queueId, offset)
    offsets.commit(queueId, offset)
  }

  /**
   * Whether the queue's very first message is still stored, and recent enough to be in memory. New groups then start
   * with it (docs/protocol/requests.md#offsets-and-messages).
   */
  isYoung({ topic, queueId }: TopicQueue): boolean {
    const view = this.#views.at({ topic, queueId })
    const entry = view?.start === 0 ? view.queue.roughEntry(0) : undefined
    const { hotDistanceBytes } = this.#store.settings.readLimits
    return entry !== undefined && this.#store.confirmedEnd - entry.physicalOffset <= hotDistanceBytes
  }
}

export function noOffsetError(group: string, { queueId, topic }: TopicQueue): MqError {
  return new MqError('notFound', `group ${group} has no offset in queue ${queueId} of topic ${topic}`)
}
