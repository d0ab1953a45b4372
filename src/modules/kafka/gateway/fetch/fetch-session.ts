import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import type { QueueWatches } from '../../../../broker/topics/view/queue-watches.ts'
import type { Draft } from '../codec/schema.ts'
import type { FetchRequest, PartitionResponse, TopicReference } from './fetch-api.ts'
import type { FetchedTopic } from './fetched-partition.ts'
import { READ_COMMITTED } from './readable.ts'
import { SessionPartition, type SessionTopic } from './session-partition.ts'
import type { TopicStamp } from './topic-stamp.ts'

/** Estimates of memory. */
const TOPIC_BYTES = 1024
const PARTITION_BYTES = 384

/** Topics whose stamps one fetch compares. Those of a larger session take turns. */
export const REVIEWED_TOPICS_MAX = 16

/** The most memory that a request can add to a session. */
export function sessionBytesOf({ topics }: FetchRequest): number {
  return topics.reduce((sum, each) => sum + topicBytesOf(each) + each.partitions.length * PARTITION_BYTES, 0)
}

/**
 * The partitions that a client fetches, so that requests and responses need only name changes (KIP-227). A fetch
 * looks only at the active ones, and checks them as without a session. A partition that is read to its end is
 * inactive until the client names it, its queue changes, or the stamp of its topic does.
 */
export class FetchSession {
  readonly id: number
  readonly isById: boolean
  /** Estimate of its memory. */
  bytes = 0
  /** Called when a partition may have changed. */
  onChange: (() => void) | undefined
  readonly #watches: QueueWatches
  /** By name or id, in the order of their next review. */
  readonly #topics = new Map<string, SessionTopic>()
  /** In the order of reading. */
  readonly #active = new Set<SessionPartition>()
  /** The active partitions that the running fetch does not have yet. */
  #untaken: SessionPartition[] = []
  #isCommitted = false

  constructor(id: number, isById: boolean, watches: QueueWatches) {
    this.id = id
    this.isById = isById
    this.#watches = watches
  }

  get isEmpty(): boolean {
    return this.#topics.size === 0
  }

  get hasUntaken(): boolean {
    return this.#untaken.length > 0
  }

  /** Begins a fetch with the changes in its request. */
  begin({ forgottenTopics, isolationLevel, topics }: FetchRequest): void {
    for (const topic of topics) if (topic.partitions.length > 0) this.#update(topic)
    for (const topic of forgottenTopics) this.#forget(this.#keyOf(topic), topic.partitions)
    const isCommitted = isolationLevel === READ_COMMITTED
    if (isCommitted !== this.#isCommitted) for (const topic of this.#topics.values()) changeAll(topic)
    this.#isCommitted = isCommitted
    this.#untaken = [...this.#active]
  }

  /** Activates the partitions of the next topics if their stamps have changed. */
  review(stampOf: (topic: Topic) => TopicStamp): void {
    let left = REVIEWED_TOPICS_MAX
    for (const [key, topic] of this.#topics) {
      if (left-- === 0) return
      const stamp = topic.found && stampOf(topic.found.topic)
      if (stamp?.some((value, index) => value !== topic.stamp?.[index])) changeAll(topic)
      topic.stamp = stamp
      if (this.#topics.size <= REVIEWED_TOPICS_MAX) continue
      this.#topics.delete(key)
      this.#topics.set(key, topic)
    }
  }

  activate(partition: SessionPartition): void {
    if (!this.#active.has(partition)) this.#untaken.push(partition)
    this.#active.add(partition)
    this.onChange?.()
  }

  /** Returns each active partition once per fetch. */
  take(): readonly SessionPartition[] {
    const taken = this.#untaken
    this.#untaken = []
    for (const partition of taken) partition.isChanged = false
    return taken
  }

  /**
   * Ends the fetch of a partition. One that has records goes behind the others, so that all get their turn.
   * @returns whether the response must include it
   */
  settle(partition: SessionPartition, response: Draft<PartitionResponse>): boolean {
    const hasNewBounds = partition.noteBounds(response)
    if (response.errorCode) return true
    if (response.records?.length) {
      this.#active.delete(partition)
      this.#active.add(partition)
      return true
    }
    if (!partition.isChanged && partition.isAtEnd(this.#isCommitted)) this.#active.delete(partition)
    return hasNewBounds
  }

  /** Also those without an active partition. */
  *foundTopics(): Iterable<FetchedTopic> {
    for (const { found } of this.#topics.values()) if (found) yield found
  }

  close(): void {
    for (const [key, { partitions }] of this.#topics) this.#forget(key, partitions.keys())
    this.#untaken = []
  }

  #update(given: FetchRequest['topics'][number]): void {
    const topic = this.#topics.get(this.#keyOf(given)) ?? this.#addTopic(given)
    for (const wanted of given.partitions) {
      let partition = topic.partitions.get(wanted.partition)
      if (partition) partition.wanted = wanted
      else {
        partition = new SessionPartition(topic, wanted)
        topic.partitions.set(wanted.partition, partition)
        this.bytes += PARTITION_BYTES
      }
      this.#active.add(partition)
    }
  }

  #addTopic(given: TopicReference): SessionTopic {
    const topic: SessionTopic = {
      topic: given.topic,
      // a view would keep the request or a pool in memory
      topicId: Buffer.alloc(given.topicId.length, given.topicId),
      session: this,
      partitions: new Map(),
      found: undefined,
      stamp: undefined,
    }
    this.#topics.set(this.#keyOf(given), topic)
    this.bytes += topicBytesOf(topic)
    return topic
  }

  #forget(key: string, numbers: Iterable<number>): void {
    const topic = this.#topics.get(key)
    if (!topic) return
    for (const number of numbers) {
      const partition = topic.partitions.get(number)
      if (!partition) continue
      partition.follow(this.#watches, undefined)
      topic.partitions.delete(number)
      this.#active.delete(partition)
      this.bytes -= PARTITION_BYTES
    }
    if (topic.partitions.size > 0) return
    this.#topics.delete(key)
    this.bytes -= topicBytesOf(topic)
  }

  #keyOf({ topic, topicId }: TopicReference): string {
    return this.isById ? topicId.toString('latin1') : topic
  }
}

function topicBytesOf({ topic }: TopicReference): number {
  return TOPIC_BYTES + 2 * topic.length
}

function changeAll({ partitions }: SessionTopic): void {
  for (const partition of partitions.values()) partition.changed()
}
