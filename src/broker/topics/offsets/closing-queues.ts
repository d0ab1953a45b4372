import { messageOf } from '../../../base/errors.ts'
import type { Clock, Logger } from '../../../base/host.ts'
import type { Scope } from '../../../base/scope.ts'
import { WorkSlices } from '../../../base/work-slices.ts'
import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'
import { UnreadableQueueError } from '../../../store/consume-queue/unreadable-queues.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { BrokerFeature } from '../../tables/lifecycle/broker-feature.ts'
import type { Topic, TopicTable } from '../../tables/metadata/topic-table.ts'
import type { ClientRegistry } from '../clients/client-registry.ts'
import type { QueueViews } from '../view/queue-views.ts'
import type { ConsumerOffsets } from './consumer-offsets.ts'

const CHECK_INTERVAL_MS = 10_000

/** Topics whose folders are listed per turn of the event loop. */
const TOPICS_PER_SLICE = 64

interface ClosingQueuesParts {
  readonly clients: ClientRegistry
  readonly clock: Clock
  readonly scope: Scope
  readonly log: Logger
  readonly offsets: ConsumerOffsets
  readonly views: QueueViews
  readonly store: MessageStore
  readonly topics: TopicTable
}

/**
 * Keeps queues with unread messages open after an admin has lowered a topic's read queues. RocketMQ
 * hides such messages at once, unless its users lower the write queues first. NameServers, and
 * thereby clients, get the number of open queues; tools show the configured number. A queue is
 * closed when at least one group has read it and all groups with offsets in it are at its end, or
 * when its messages have expired and none is kept.
 */
export class ClosingQueues implements BrokerFeature {
  readonly #parts: ClosingQueuesParts
  /** Topics with more open queues than configured, and topics with more write queues than read queues. */
  readonly #watchedTopics = new Set<Topic>()
  #hasFailed = false

  constructor(parts: ClosingQueuesParts) {
    this.#parts = parts
  }

  /** Finds queues that earlier changes have hidden, and handles all changes from now on. */
  start(): void {
    this.#parts.topics.onQueuesReduced = (topic, before) => this.#updateOpenQueues(topic, before, before)
    this.#startHiddenQueueSearch()
    this.#parts.scope.every(CHECK_INTERVAL_MS, () => this.#checkWatchedTopics())
  }

  /** Reopens closed queues in which a group has messages to read, for example after an offset reset. */
  reopen(topic: Topic): void {
    const before = topic.readQueueNums
    const there = this.existingQueueCount(topic)
    if (there > before) this.#updateOpenQueues(topic, there, before)
    if (topic.readQueueNums !== before) this.#parts.topics.notifyQueuesChanged(topic)
  }

  /** Returns the closed queues that still contain messages for a group. */
  closedQueuesWithMessages(topic: Topic, group: string): number[] {
    const { views } = this.#parts
    const found: number[] = []
    const there = topic.isSystem ? 0 : this.existingQueueCount(topic)
    for (let queueId = topic.readQueueNums; queueId < there; queueId++) {
      const view = views.at({ topic: topic.name, queueId }, views.lagScopeOf(group), 'uncommitted')
      if (view && view.end > view.start) found.push(queueId)
    }
    return found
  }

  /** Returns the number of queues that the topic ever had (highest queue id plus one), according to its files. */
  existingQueueCount({ name, queues }: Topic): number {
    const last = this.#parts.store.queues.folders.queueIdsOnDisk(name).at(-1) ?? 0
    return Math.max(last + 1, queues.queues.length)
  }

  #startHiddenQueueSearch(): void {
    this.#hasFailed = false
    this.#reopenHiddenQueues().catch((error) => {
      this.#hasFailed = true
      this.#parts.log.warn({ error: messageOf(error) }, 'could not look for hidden queues; retrying')
    })
  }

  async #reopenHiddenQueues(): Promise<void> {
    const { clock, store, topics } = this.#parts
    const slices = new WorkSlices(clock, TOPICS_PER_SLICE)
    const there = new Set(store.queues.folders.namesOnDisk())
    for (const topic of topics.all()) {
      if (topic.isSystem || topic.isDeleted || !there.has(topic.name)) continue
      unlessUnreadable(() => this.reopen(topic))
      if (slices.isDue()) await slices.pause()
      if (this.#parts.scope.isClosed) return
    }
  }

  async #checkWatchedTopics(): Promise<void> {
    if (this.#hasFailed) this.#startHiddenQueueSearch()
    const slices = new WorkSlices(this.#parts.clock, TOPICS_PER_SLICE)
    for (const topic of this.#watchedTopics) {
      const before = topic.readQueueNums
      unlessUnreadable(() => this.#updateOpenQueues(topic, before, before))
      if (topic.readQueueNums !== before && !topic.isDeleted) this.#parts.topics.notifyQueuesChanged(topic)
      if (slices.isDue()) await slices.pause()
      if (this.#parts.scope.isClosed) return
    }
  }

  /**
   * Keeps as many queues open as groups still need.
   * @param there number of existing queues
   * @param before number of open queues so far
   */
  #updateOpenQueues(topic: Topic, there: number, before: number): void {
    const { config, isSystem, name } = topic
    const isWrittenBeyond = config.writeQueueNums > config.readQueueNums
    const isOver = topic.isDeleted || isSystem
    const open = isOver ? 0 : this.#neededQueueCount(topic, Math.max(there, config.writeQueueNums), before)
    const isKept = open > config.readQueueNums
    if (isKept && open > topic.readQueueNums) {
      const fields = { topic: name, readQueueNums: config.readQueueNums, open }
      this.#parts.log.warn(
        fields,
        'the topic was reduced to fewer read queues, but the others have unread messages; keeping these open until they are read',
      )
    }
    topic.readQueueNums = isKept ? open : config.readQueueNums
    if (!isOver && (isKept || isWrittenBeyond)) this.#watchedTopics.add(topic)
    else this.#watchedTopics.delete(topic)
  }

  #neededQueueCount(topic: Topic, there: number, before: number): number {
    const { clients, offsets } = this.#parts
    const own = topic.config.readQueueNums
    if (there <= own) return own
    const groups = new Set([...offsets.groupsOf(topic.name), ...clients.groupsSubscribedTo(topic.name)])
    for (let queueId = there - 1; queueId >= own; queueId--)
      if (this.#isUnread({ topic: topic.name, queueId }, groups, queueId < before)) return queueId + 1
    return own
  }

  #isUnread(queue: TopicQueue, groups: ReadonlySet<string>, wasOpen: boolean): boolean {
    const { clients, offsets, store, views } = this.#parts
    const { queueId, topic } = queue
    if (!store.queues.hasFiles(topic, queueId)) return false
    const all = views.at(queue, 'all', 'uncommitted')
    if (!all || all.end <= all.start) return false
    let isReadByOne = false
    for (const group of groups) {
      const offset = offsets.find(group, topic)?.get(queueId)
      // A group without an offset must still read a queue that was open, but could never read a closed one.
      if (offset === undefined && !(wasOpen && clients.consumerGroup(group))) continue
      if (views.of(all.queue, views.lagScopeOf(group)).lag(offset) > 0) return true
      isReadByOne = true
    }
    return !isReadByOne
  }
}

/** Runs a topic's update, and ignores the error of an unreadable queue, which was already reported. */
function unlessUnreadable(update: () => void): void {
  try {
    update()
  } catch (error) {
    if (!(error instanceof UnreadableQueueError)) throw error
  }
}
