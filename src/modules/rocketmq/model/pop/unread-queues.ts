import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import type { ConsumerOffsets, GroupTopicState } from '../../../../broker/topics/offsets/consumer-offsets.ts'
import type { QueueView } from '../../../../broker/topics/view/queue-view.ts'
import type { Arrivals } from '../../../../store/consume-queue/arrivals.ts'
import type { ArrivalSource, ConsumeQueue } from '../../../../store/consume-queue/consume-queue.ts'

/** In a topic with at most this many queues, pops check every queue instead of tracking unread ones. */
export const UNTRACKED_QUEUES_MAX = 64

/** The unread queues of one group in one topic. */
interface UnreadState {
  readonly source: ArrivalSource
  readonly queueCount: number
  /** Queues that may have messages for the group. */
  readonly queueIds: Set<number>
  /** Whether an empty queue was dropped from `queueIds` although the group has no offset there yet. */
  lacksOffsets: boolean
}

/**
 * Tracks which queues of a large topic may have messages for a group to pop, so that empty queues cost nothing. A queue
 * is dropped once the group's offset is at its end, and added again when a message arrives or the offset changes.
 */
export class UnreadQueues {
  readonly #offsets: ConsumerOffsets
  readonly #unreadByGroup = new WeakMap<GroupTopicState, UnreadState>()
  readonly #groupsByTopic = new WeakMap<ArrivalSource, Set<GroupTopicState>>()

  /** Create this before the waiting pops subscribe to `arrivals`, so that the unread queues are updated first. */
  constructor({ arrivals, offsets }: { readonly arrivals: Arrivals; readonly offsets: ConsumerOffsets }) {
    this.#offsets = offsets
    arrivals.listen((queue) => this.#arrived(queue))
  }

  /**
   * Returns the ids of the queues to read, in ascending order.
   * @param isPop whether the caller gives the group its first offset in each queue
   */
  of(group: string, topic: Topic, isPop: boolean): Uint32Array {
    const offsets = this.#offsets.of(group, topic.name)
    const known = this.#unreadByGroup.get(offsets)
    const isValid =
      known?.source === topic.queues &&
      known.queueCount === topic.readQueueNums &&
      known.queueIds === offsets.changedQueues &&
      !(isPop && known.lacksOffsets)
    const { queueIds, queueCount } = isValid ? known : this.#watch(offsets, topic)
    const ids = new Uint32Array(queueIds.size)
    let length = 0
    for (const queueId of queueIds) if (queueId < queueCount) ids[length++] = queueId
    return ids.subarray(0, length).sort()
  }

  /** Called for each queue that a request has read. Drops the queue if it has nothing to pop. */
  dropIfEmpty(offsets: GroupTopicState, view: QueueView): void {
    const { queue } = view
    const watch = offsets.changedQueues && this.#unreadByGroup.get(offsets)
    if (!watch || watch.source !== queue.ofTopic) return
    const { queueId } = queue
    const committed = offsets.get(queueId)
    if ((committed ?? view.start) !== queue.maxOffset) return
    if (this.#offsets.hasReset(offsets.group, offsets.topic, queueId)) return
    watch.queueIds.delete(queueId)
    if (committed === undefined) watch.lacksOffsets = true
  }

  /**
   * Called for a queue that has never had a message. Gives the group its first offset there and drops the queue, so
   * that it needs no memory.
   * @returns false if the pop must read the queue as usual
   */
  skipUnused(offsets: GroupTopicState, { queues }: Topic, queueId: number): boolean {
    const watch = offsets.changedQueues && this.#unreadByGroup.get(offsets)
    if (watch?.source !== queues || (offsets.get(queueId) ?? 0) !== 0) return false
    if (this.#offsets.hasReset(offsets.group, offsets.topic, queueId)) return false
    offsets.commit(queueId, 0)
    watch.queueIds.delete(queueId)
    return true
  }

  #watch(offsets: GroupTopicState, { queues: source, readQueueNums: queueCount }: Topic): UnreadState {
    const queueIds = new Set<number>()
    for (let queueId = 0; queueId < queueCount; queueId++) queueIds.add(queueId)
    const watch = { source, queueCount, queueIds, lacksOffsets: false }
    this.#unreadByGroup.set(offsets, watch)
    offsets.changedQueues = queueIds
    const groups = this.#groupsByTopic.get(source) ?? new Set<GroupTopicState>()
    if (!this.#groupsByTopic.has(source)) source.waiterCount++
    for (const each of groups) if (each.isDeleted) groups.delete(each)
    this.#groupsByTopic.set(source, groups.add(offsets))
    return watch
  }

  #arrived({ ofTopic, queueId }: ConsumeQueue): void {
    const groups = this.#groupsByTopic.get(ofTopic)
    if (!groups) return
    for (const offsets of groups) {
      if (offsets.isDeleted) groups.delete(offsets)
      else offsets.changedQueues?.add(queueId)
    }
  }
}
