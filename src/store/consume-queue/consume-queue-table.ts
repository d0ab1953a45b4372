import { MqError } from '../../base/errors.ts'
import type { Disk } from '../../base/host.ts'
import { unpooledCopy } from '../../base/own-memory.ts'
import { RECORD_BYTES_MIN } from '../../protocol/message/record-draft.ts'
import { isSequenceFileName } from '../files/file-folders.ts'
import { topicKeyHash } from '../index/index-keys.ts'
import { type ArrivalSource, ConsumeQueue, type QueueLog } from './consume-queue.ts'
import type { QueueEnd } from './queue-ends.ts'
import { type EntryPlace, EXPIRED_SIZE } from './queue-entry.ts'
import { isFolderName, type QueueFolderParts, QueueFolders } from './queue-folders.ts'
import { type QueueReadParts, QueueReads } from './queue-reads.ts'
import { QueueRemoval } from './queue-removal.ts'
import { QueueWrites } from './queue-writes.ts'
import { orIfUnreadable } from './unreadable-queues.ts'

/**
 * From this many open queues on, a topic's folder is listed once. Most queues of a large topic have no files, and the
 * list saves a disk lookup for each.
 */
const FOLDER_LISTING_THRESHOLD = 16

/** All queues of one topic, and data derived from its name. */
export interface TopicQueues extends ArrivalSource {
  readonly topic: string
  /** The name in UTF-8, as written to records. */
  readonly topicBytes: Buffer
  /** Hash of the prefix `topic#`, from which the hashes for the key index are computed. */
  readonly keyHash: number
  /** The topic's queues by queue id. Queues that were never used are undefined. */
  readonly queues: (ConsumeQueue | undefined)[]
  /** Number of defined elements in `queues`. */
  queueCount: number
  /** Ids of the queues that had a folder when the topic's folder was listed. Only set for topics with many queues. */
  idsOnDisk: ReadonlySet<number> | undefined
  /** Whether the table has dropped this object. The next lookup of the topic creates a new one. */
  isForgotten: boolean
}

const NO_IDS: ReadonlySet<number> = new Set()

/**
 * All ConsumeQueues of a store. Objects are created when a queue is first used, files when it gets
 * its first message.
 */
export class ConsumeQueueTable {
  readonly folders: QueueFolders
  readonly reads: QueueReads
  readonly writes: QueueWrites
  readonly removal: QueueRemoval
  /** Whether the log may contain batch records. Set by recovery and by dispatch. */
  hasBatches = false
  readonly #disk: Disk
  readonly #log: QueueLog
  readonly #topics = new Map<string, TopicQueues>()
  /** Cached folder listings: for each topic, the ids of the queues that had a folder when it was first listed. */
  readonly #listedQueueIds = new WeakMap<TopicQueues, ReadonlySet<number>>()
  #nextId = 0

  constructor(parts: QueueFolderParts & QueueReadParts) {
    const { disk, handles, log } = parts
    const folders = new QueueFolders(parts)
    const reads = new QueueReads(parts, (queue) => this.writes.rewriteUnsynced(queue))
    this.folders = folders
    this.reads = reads
    this.writes = new QueueWrites({ disk, folders, reads, beforeDirSync: () => this.#finishDeletions() })
    this.removal = new QueueRemoval({
      disk,
      handles,
      log,
      folders,
      queues: {
        isOpen: (topic, queueId) => this.#topics.get(topic)?.queues[queueId]?.isOpen === true,
        opened: (topic, queueId) => this.queue(this.topic(topic), queueId),
      },
    })
    this.#disk = disk
    this.#log = log
  }

  /** Minimum number of log bytes per queue offset: 1 with batches, else the size of the smallest record. */
  get offsetBytesMin(): number {
    return this.hasBatches ? 1 : RECORD_BYTES_MIN
  }

  topic(topic: string): TopicQueues {
    const known = this.#topics.get(topic)
    if (known) return known
    // Gateways already check names. This check keeps a damaged or foreign log from creating folders outside the store.
    if (!isFolderName(topic)) {
      throw new MqError('invalidParameter', `topic "${topic}" is not a valid folder name`)
    }
    const queues: TopicQueues = {
      topic,
      topicBytes: unpooledCopy(topic),
      keyHash: topicKeyHash(topic),
      queues: [],
      queueCount: 0,
      idsOnDisk: undefined,
      waiterCount: 0,
      isForgotten: false,
    }
    this.#topics.set(topic, queues)
    return queues
  }

  /** Returns the queue and opens it if needed. */
  queue(topic: TopicQueues, queueId: number): ConsumeQueue {
    const known = topic.queues[queueId]
    if (known?.isOpen) return known
    const queue = known ?? this.#createQueue(topic, queueId)
    if (this.#mayHaveFiles(topic, queueId)) this.#open(queue, () => queue.open())
    else queue.openEmpty()
    return queue
  }

  /** Whether a queue is known never to have had a message. Known only for topics with many queues in memory. */
  isUnused(topic: TopicQueues, queueId: number): boolean {
    return topic.queues[queueId] === undefined && !this.#mayHaveFiles(topic, queueId)
  }

  /** Runs `open` for a queue, and tracks whether its folder is readable. @throws UnreadableQueueError */
  #open({ topic, queueId }: ConsumeQueue, open: () => void): void {
    this.folders.access(topic, queueId, open)
    if (this.folders.unreadable.count > 0) this.folders.unreadable.forget(this.folders.dirOf(topic, queueId))
  }

  /** Returns false if the topic has many queues and this one has no folder. Only an open queue creates its folder. */
  #mayHaveFiles(topic: TopicQueues, queueId: number): boolean {
    if (topic.queueCount < FOLDER_LISTING_THRESHOLD) return true
    topic.idsOnDisk ??= new Set(this.folders.queueIdsOnDisk(topic.topic))
    return topic.idsOnDisk.has(queueId)
  }

  /** Returns the queue, opened so that recovery can rebuild its entries from this record on. */
  queueAt(topic: TopicQueues, queueId: number, record: EntryPlace): ConsumeQueue {
    const queue = topic.queues[queueId] ?? this.#createQueue(topic, queueId)
    // Avoid the closure if the queue is open, because recovery calls this for every record.
    if (!queue.isOpen) this.#open(queue, () => queue.openAt(record))
    return queue
  }

  /**
   * Returns the opened queue if it has ever had a message, without creating it.
   * @throws UnreadableQueueError
   */
  existing(topic: string, queueId: number): ConsumeQueue | undefined {
    const queues = this.#topics.get(topic)
    const known = queues?.queues[queueId]
    if (known) return this.queue(queues, queueId)
    if (!isFolderName(topic)) return undefined
    const stat = this.folders.access(topic, queueId, () =>
      this.#disk.statSync(this.folders.dirOf(topic, queueId)),
    )
    if (stat) return this.queue(this.topic(topic), queueId)
    // List the path if it is a file instead of a folder, so that the disk throws the proper error.
    if (this.#disk.statSync(this.folders.folderOf(topic))?.isDirectory === false)
      this.folders.queueIdsOnDisk(topic)
    return this.#hadMessages(topic, queueId) ? this.queue(this.topic(topic), queueId) : undefined
  }

  /** Restores a queue's saved end offset if the entries of its last, already expired messages were lost. */
  restoreExpiredEnd(queue: ConsumeQueue): void {
    const { minOffset } = this.#log
    const noted = queue.lastRecordAt < minOffset ? this.#log.savedEnd(queue) : undefined
    if (noted && noted.lastRecordAt < minOffset) this.continueAt(queue, noted)
  }

  /**
   * Advances a queue's end past an expired message, unless the queue has any message in the log.
   * @returns whether its end has changed
   */
  continueAt(queue: ConsumeQueue, { lastRecordAt, queueOffset }: QueueEnd): boolean {
    const { maxOffset, nextOffset } = queue
    if (maxOffset >= queueOffset || queue.logStart < Math.max(maxOffset, nextOffset)) return false
    queue.appendAgain(queueOffset - 1, lastRecordAt, EXPIRED_SIZE, 0)
    this.markDirty(queue)
    return true
  }

  /** Whether a queue has had messages, even if its folder is lost. */
  #hadMessages(topic: string, queueId: number): boolean {
    const recordAt = this.#log.isRecovering
      ? -1
      : (this.#log.savedEnd({ topic, queueId })?.lastRecordAt ?? -1)
    return recordAt >= 0 && recordAt < this.#log.confirmedEnd
  }

  /**
   * Returns a function that looks up many existing queues of a topic. It lists the topic's folder at most once, instead
   * of looking for each queue's folder. The list stays valid, because only a queue in memory creates its folder.
   */
  finderOf(topic: string): (queueId: number) => ConsumeQueue | undefined {
    let onDisk: ReadonlySet<number> | undefined
    return (queueId) => {
      const queues = this.#topics.get(topic)
      if (queues?.queues[queueId]) return this.queue(queues, queueId)
      onDisk ??= this.listedIdsOf(topic)
      return onDisk.has(queueId) || this.#hadMessages(topic, queueId)
        ? this.existing(topic, queueId)
        : undefined
    }
  }

  /**
   * Ids of the topic's queues that had a folder when they were first listed. All later queues are in memory.
   * @throws UnreadableQueueError
   */
  listedIdsOf(topic: string): ReadonlySet<number> {
    const queues = this.#topics.get(topic)
    const known = queues && this.#listedQueueIds.get(queues)
    if (known) return known
    // Check first, because listing a missing folder creates an error, which costs much more.
    const hasFolder = this.folders.access(topic, undefined, () =>
      this.#disk.statSync(this.folders.folderOf(topic)),
    )
    const ids = hasFolder ? new Set(this.folders.queueIdsOnDisk(topic)) : NO_IDS
    if (queues) this.#listedQueueIds.set(queues, ids)
    return ids
  }

  /**
   * Whether the queue reaches this offset, usually answered without reading its files. An
   * unreadable queue is assumed to reach it.
   */
  reaches(topic: string, queueId: number, queueOffset: number): boolean {
    if (queueOffset <= 0) return true
    const noted = this.#log.savedEnd({ topic, queueId })
    if (noted && noted.queueOffset >= queueOffset && noted.lastRecordAt < this.#log.confirmedEnd) return true
    return orIfUnreadable(true, () => queueOffset <= (this.existing(topic, queueId)?.maxOffset ?? 0))
  }

  /** Removes a queue that was created for a record that does not belong to it. */
  discard(queue: ConsumeQueue): void {
    const topic = this.#topics.get(queue.topic)
    if (!topic || queue.maxOffset > 0 || !queue.files.isEmpty) return
    this.writes.forget(queue)
    const { queues } = topic
    queues[queue.queueId] = undefined
    while (queues.length > 0 && queues.at(-1) === undefined) queues.length--
    topic.queueCount--
  }

  /**
   * Whether a queue has files, or will get one with the next flush. A process that dies while it
   * creates the first file leaves an empty folder. An unreadable queue is assumed to have files.
   */
  hasFiles(topic: string, queueId: number): boolean {
    const known = this.#topics.get(topic)?.queues[queueId]
    if (known?.isOpen && known.maxOffset > 0) return true
    return orIfUnreadable(true, () => this.folders.namesIn(topic, queueId).some(isSequenceFileName))
  }

  /** Schedules a queue's new entries for the next flush. */
  markDirty(queue: ConsumeQueue): void {
    this.writes.markDirty(queue)
  }

  /** Iterates over the open queues. */
  *open(): Generator<ConsumeQueue> {
    for (const { queues } of this.#topics.values()) {
      // Do not loop by index: queue ids come from records and may be huge. `Object.values` skips the holes.
      for (const queue of Object.values(queues)) if (queue?.isOpen) yield queue
    }
  }

  /** Highest queue id plus one, for each topic with queues. */
  idEnds(): ReadonlyMap<string, number> {
    const ends = new Map(
      this.folders
        .topicsOnDisk()
        .map((topic) => [topic, (this.folders.queueIdsOnDisk(topic).at(-1) ?? 0) + 1]),
    )
    for (const { topic, queueId } of this.open()) ends.set(topic, Math.max(ends.get(topic) ?? 0, queueId + 1))
    return ends
  }

  /** Names of the topics that are loaded in this table, whether they have queues or not. */
  namesInMemory(): Iterable<string> {
    return this.#topics.keys()
  }

  /** Whether a topic has queues, in memory or on disk. */
  has(topic: string): boolean {
    return (this.#topics.get(topic)?.queueCount ?? 0) > 0 || this.folders.hasOwnFolder(topic)
  }

  /**
   * Opens and returns the queues of a topic.
   * @throws UnreadableQueueError
   */
  allOf(topic: string): ConsumeQueue[] {
    return this.idsOf(topic).flatMap((queueId) => this.existing(topic, queueId) ?? [])
  }

  /**
   * Ids of the queues of a topic, in memory or on disk.
   * @throws UnreadableQueueError
   */
  idsOf(topic: string): number[] {
    const inMemory = Object.keys(this.#topics.get(topic)?.queues ?? []).map(Number)
    return [...new Set([...this.folders.queueIdsOnDisk(topic), ...inMemory])]
  }

  /** Frees the memory of a topic, unless it has queues or a request waits for them. */
  release(topic: string): void {
    const known = this.#topics.get(topic)
    if (known?.queueCount === 0 && known.waiterCount === 0) this.#forgetTopic(topic)
  }

  #forgetTopic(topic: string): void {
    const known = this.#topics.get(topic)
    if (known) known.isForgotten = true
    this.#topics.delete(topic)
  }

  /** Removes a topic and deletes its queues with all files in their folders. */
  deleteTopic(topic: string): void {
    for (const queue of Object.values(this.#topics.get(topic)?.queues ?? []))
      if (queue) this.writes.forget(queue)
    this.#forgetTopic(topic)
    if (this.removal.deleteFolder(topic)) this.writes.markRootDirUnsynced()
  }

  /** Removes the folders that `deleteTopic` could not remove yet, unless their topic has messages again. */
  #finishDeletions(): void {
    for (const topic of this.removal.takePartlyDeletedTopics()) {
      const queues = Object.values(this.#topics.get(topic)?.queues ?? [])
      if (queues.every((queue) => queue === undefined || queue.maxOffset === 0)) this.deleteTopic(topic)
    }
  }

  #createQueue(topic: TopicQueues, queueId: number): ConsumeQueue {
    this.folders.claim(topic.topic, queueId)
    const files = this.folders.filesOf(topic.topic, queueId)
    const queue = new ConsumeQueue({
      topic: topic.topic,
      ofTopic: topic,
      queueId,
      id: this.#nextId++,
      files,
      log: this.#log,
    })
    topic.queues[queueId] = queue
    topic.queueCount++
    return queue
  }
}
