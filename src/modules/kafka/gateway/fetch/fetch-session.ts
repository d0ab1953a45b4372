import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import type { QueueWatches } from '../../../../broker/topics/view/queue-watches.ts'
import type { Draft } from '../codec/schema.ts'
import type { FetchRequest, PartitionResponse, TopicReference } from './fetch-api.ts'
import type { FetchedTopic } from './fetched-partition.ts'
import { READ_COMMITTED } from './readable.ts'
import { SessionPartition, type SessionTopic } from './session-partition.ts'
import type { TopicStamp } from './topic-stamp.ts'

/** Estimated memory per topic of a fetch session. `PARTITION_BYTES` is the same per partition. */
const TOPIC_BYTES = 1024
const PARTITION_BYTES = 384

/** Maximum topics that one fetch checks for changes. A larger session checks its topics round-robin. */
export const CHECKED_TOPICS_MAX = 16

/** The most memory that a request can add to a session. */
export function sessionBytesOf({ topics }: FetchRequest): number {
  return topics.reduce((sum, each) => sum + topicBytesOf(each) + each.partitions.length * PARTITION_BYTES, 0)
}

/**
 * The partitions that a client fetches, so that requests and responses need only name changes (KIP-227). A fetch reads
 * only the active partitions. A partition that is read to its end is inactive until the client names it, its queue
 * changes, or its `TopicStamp` changes.
 */
export class FetchSession {
  readonly id: number
  readonly isById: boolean
  /** Estimated memory of the session. */
  bytes = 0
  /** Called when a partition may have changed. */
  onChange: (() => void) | undefined
  readonly #watches: QueueWatches
  /** The session's topics by name or id, in the order in which they are checked for changes. */
  readonly #topics = new Map<string, SessionTopic>()
  /** The partitions that may have something to report, in reading order. */
  readonly #active = new Set<SessionPartition>()
  /** The active partitions that have not been handed to the running fetch yet. */
  #untaken: SessionPartition[] = []
  #isReadCommitted = false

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

  /** Starts a fetch: applies the partitions that the request adds, changes or removes. */
  begin({ forgottenTopics, isolationLevel, topics }: FetchRequest): void {
    for (const topic of topics) if (topic.partitions.length > 0) this.#applyRequestedTopic(topic)
    for (const topic of forgottenTopics) this.#removePartitions(this.#keyOf(topic), topic.partitions)
    const isCommitted = isolationLevel === READ_COMMITTED
    if (isCommitted !== this.#isReadCommitted)
      for (const topic of this.#topics.values()) markPartitionsChanged(topic)
    this.#isReadCommitted = isCommitted
    this.#untaken = [...this.#active]
  }

  /** Checks the next topics for changes, and activates all partitions of a topic whose `TopicStamp` changed. */
  checkTopicChanges(stampOf: (topic: Topic) => TopicStamp): void {
    let left = CHECKED_TOPICS_MAX
    for (const [key, topic] of this.#topics) {
      if (left-- === 0) return
      const stamp = topic.found && stampOf(topic.found.topic)
      if (stamp?.some((value, index) => value !== topic.stamp?.[index])) markPartitionsChanged(topic)
      topic.stamp = stamp
      if (this.#topics.size <= CHECKED_TOPICS_MAX) continue
      this.#topics.delete(key)
      this.#topics.set(key, topic)
    }
  }

  activate(partition: SessionPartition): void {
    if (!this.#active.has(partition)) this.#untaken.push(partition)
    this.#active.add(partition)
    this.onChange?.()
  }

  /** Returns the active partitions that the running fetch does not have yet. */
  takeActivePartitions(): readonly SessionPartition[] {
    const taken = this.#untaken
    this.#untaken = []
    for (const partition of taken) partition.isChanged = false
    return taken
  }

  /**
   * Ends the fetch of a partition. One that returned records moves to the back, so that none starves.
   * @returns whether the response must include the partition
   */
  finishPartition(partition: SessionPartition, response: Draft<PartitionResponse>): boolean {
    const hasNewBounds = partition.updateBounds(response)
    if (response.errorCode) return true
    if (response.records?.length) {
      this.#active.delete(partition)
      this.#active.add(partition)
      return true
    }
    if (!partition.isChanged && partition.isAtEnd(this.#isReadCommitted)) this.#active.delete(partition)
    return hasNewBounds
  }

  /** Yields the session's resolved topics, including those without an active partition. */
  *foundTopics(): Iterable<FetchedTopic> {
    for (const { found } of this.#topics.values()) if (found) yield found
  }

  close(): void {
    for (const [key, { partitions }] of this.#topics) this.#removePartitions(key, partitions.keys())
    this.#untaken = []
  }

  #applyRequestedTopic(given: FetchRequest['topics'][number]): void {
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
      // Copy the id, because a view would keep the request or a buffer pool in memory.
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

  #removePartitions(key: string, numbers: Iterable<number>): void {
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

function markPartitionsChanged({ partitions }: SessionTopic): void {
  for (const partition of partitions.values()) partition.changed()
}
