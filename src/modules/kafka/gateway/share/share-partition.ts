import type { GroupTopicState } from '../../../../broker/topics/offsets/consumer-offsets.ts'
import type { ConsumeQueue } from '../../../../broker/topics/view/queue-view.ts'
import type { ShareProgress } from '../../model/share-states.ts'
import { groupSettingsOf } from '../groups/group-configs.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { type Acknowledgements, ShareCursor } from './share-cursor.ts'

/** A share group's cursor in one queue. It keeps the group's stored offset at the first unfinished record. */
export class SharePartition {
  readonly cursor: ShareCursor<object>
  readonly offsets: GroupTopicState
  readonly queue: ConsumeQueue
  /** Fetches that wait for a released record or a free lock. */
  readonly waiters = new Set<() => void>()
  /** Whether the group's start offset, or a lower one, is on disk. Otherwise a crash could make it skip records. */
  isStored = false
  readonly #parts: GatewayParts
  /** The start offset as last read from or written to the tables. `#progress` is the same for the finished offsets. */
  #start: number
  #progress: ShareProgress | undefined
  #isReplaced = false

  constructor(parts: GatewayParts, offsets: GroupTopicState, queue: ConsumeQueue, start: number) {
    this.#parts = parts
    this.offsets = offsets
    this.queue = queue
    this.#start = start
    this.#progress = parts.state.shareStates.get(offsets.group, queue)
    this.cursor = new ShareCursor(start, this.#progress)
  }

  /** Becomes false for good when something else resets or deletes the group's offset. The locks are then void. */
  get isCurrent(): boolean {
    const { offsets, queue } = this
    this.#isReplaced ||=
      offsets.isDeleted ||
      offsets.get(queue.queueId) !== this.#start ||
      this.#parts.state.shareStates.get(offsets.group, queue) !== this.#progress
    return !this.#isReplaced
  }

  /** Applies acknowledgements. @returns false, with nothing changed, if the holder lacks one of the locks */
  acknowledge(holder: object, verdicts: Acknowledgements): boolean {
    const { broker, log } = this.#parts
    const {
      cursor,
      offsets: { group, topic },
    } = this
    if (!this.isCurrent) return false
    const { deliveriesMax, lockMs } = groupSettingsOf(this.#parts, group)
    const exhausted = cursor.acknowledge(holder, verdicts, {
      deliveriesMax,
      dueMs: broker.host.clock.monoMs() + lockMs,
    })
    if (exhausted === undefined) return false
    if (exhausted > 0)
      log.warn(
        { group, topic, queueId: this.queue.queueId, from: verdicts.released[0], count: exhausted },
        'a share group skips records that have reached share.delivery.count.limit',
      )
    this.store()
    if (cursor.readyCount > 0) for (const wake of this.waiters) wake()
    return true
  }

  /** Releases a holder's locks that expire by `byMs`. Each counts as a failed delivery. */
  expire(holder: object, byMs: number): void {
    const released = this.cursor.lockedBy(holder, byMs)
    if (released.length > 0) this.acknowledge(holder, { finished: [], released, renewed: [] })
  }

  /** Writes the progress to the tables. Must be called in the turn in which records were finished or released. */
  store(): void {
    const { broker, state } = this.#parts
    const { cursor, offsets, queue } = this
    const { group, topic } = offsets
    state.shareStates.set(group, queue, cursor.progress)
    this.#progress = state.shareStates.get(group, queue)
    this.#start = cursor.start
    // Clear a pending offset reset here, because no RocketMQ pull will come to consume it.
    broker.offsets.takeReset(group, topic, queue.queueId)
    offsets.commit(queue.queueId, this.#start)
  }
}
