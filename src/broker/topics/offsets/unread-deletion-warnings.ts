import type { Clock, Logger } from '../../../base/host.ts'
import { WorkSlices } from '../../../base/work-slices.ts'
import { UnreadableQueueError } from '../../../store/consume-queue/unreadable-queues.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { SubscriptionGroupTable } from '../../tables/metadata/subscription-group-table.ts'
import type { QueueViews } from '../view/queue-views.ts'
import type { ConsumerOffsets, GroupTopicState } from './consumer-offsets.ts'
import { groupExists } from './unread.ts'

interface UnreadDeletionParts {
  readonly clock: Clock
  readonly groups: SubscriptionGroupTable
  readonly log: Logger
  readonly offsets: ConsumerOffsets
  readonly store: MessageStore
  readonly views: QueueViews
}

/** Logs a warning for each group that had not consumed the messages of deleted log files. */
export class UnreadDeletionWarnings {
  readonly #parts: UnreadDeletionParts
  /** Per group and topic: the sum of the queues' start offsets at the last warning. If it grows, more was deleted. */
  readonly #warnedAt = new WeakMap<GroupTopicState, number>()

  constructor(parts: UnreadDeletionParts) {
    this.#parts = parts
  }

  /** Warns about groups whose unread messages were deleted. Called after log files were deleted. */
  async check(): Promise<void> {
    const { clock, log, offsets, store } = this.#parts
    const setting = store.isTiered ? 'tieredStoreFileReservedTime' : 'fileReservedTime'
    const slices = new WorkSlices(clock)
    for (const state of [...offsets.all()]) {
      const { group, topic } = state
      let [messages, minSum] = [0, 0]
      for (const queueId of state.offsets.keys()) {
        if (slices.isDue()) await slices.pause()
        const committed = state.get(queueId)
        const min = committed === undefined || state.isDeleted ? 0 : this.#startOffsetOf(state, queueId)
        messages += this.#missedCount(state, queueId, min)
        minSum += min
      }
      if (messages === 0 || !groupExists(this.#parts, group) || this.#warnedAt.get(state) === minSum) continue
      this.#warnedAt.set(state, minSum)
      log.warn(
        { group, topic, messages },
        `unread messages were deleted: group ${group} has missed ${messages} of topic ${topic}. ` +
          `Start its consumers or raise ${setting}, or the topic's own retention. Delete the group if it is no longer used`,
      )
    }
  }

  /** Counts a group's deleted unread messages. Markers and aborted records after its last message do not count. */
  #missedCount(state: GroupTopicState, queueId: number, min: number): number {
    const committed = state.get(queueId) ?? min
    if (committed >= min) return 0
    return Math.max(0, min - this.#parts.views.resumeAt({ topic: state.topic, queueId }, committed))
  }

  /** Returns a queue's start offset; 0 if the queue is unreadable, which the store has already logged. */
  #startOffsetOf({ group, topic }: GroupTopicState, queueId: number): number {
    try {
      const { views } = this.#parts
      return views.at({ topic, queueId }, views.lagScopeOf(group))?.start ?? 0
    } catch (error) {
      if (error instanceof UnreadableQueueError) return 0
      throw error
    }
  }
}
