import type { GroupTopicState } from '../../../../broker/topics/offsets/consumer-offsets.ts'
import type { ConsumeQueue } from '../../../../broker/topics/view/queue-view.ts'
import type { ShareProgress } from '../../model/share-states.ts'
import { groupSettingsOf } from '../groups/group-configs.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { ShareCursor, type Verdicts } from './share-cursor.ts'

/** The cursor of a share group in a queue. It keeps the group's offset at the first unfinished record. */
export class SharePartition {
  readonly cursor: ShareCursor<object>
  readonly offsets: GroupTopicState
  readonly queue: ConsumeQueue
  /** Fetches that wait for a released record or a free lock. */
  readonly waiters = new Set<() => void>()
  /** Whether the disk has its offset or a lower one. Otherwise a crash could make the group skip records. */
  isStored = false
  readonly #parts: GatewayParts
  /** What it has last read from the tables or written there. */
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

  /** False for good when something else has moved or deleted the group. Its locks are void then. */
  get isCurrent(): boolean {
    const { offsets, queue } = this
    this.#isReplaced ||=
      offsets.isDeleted ||
      offsets.get(queue.queueId) !== this.#start ||
      this.#parts.state.shareStates.get(offsets.group, queue) !== this.#progress
    return !this.#isReplaced
  }

  /** @returns false if the holder has lost one of these records. Nothing changes then */
  settle(holder: object, verdicts: Verdicts): boolean {
    const { broker, log } = this.#parts
    const {
      cursor,
      offsets: { group, topic },
    } = this
    if (!this.isCurrent) return false
    const { deliveriesMax, lockMs } = groupSettingsOf(this.#parts, group)
    const exhausted = cursor.settle(holder, verdicts, {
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

  /** Ends the locks of a holder that are due by a time. That counts as a failed delivery. */
  expire(holder: object, byMs: number): void {
    const released = this.cursor.lockedBy(holder, byMs)
    if (released.length > 0) this.settle(holder, { finished: [], released, renewed: [] })
  }

  /** Must be called in the turn in which records were finished or released. */
  store(): void {
    const { broker, state } = this.#parts
    const { cursor, offsets, queue } = this
    const { group, topic } = offsets
    state.shareStates.set(group, queue, cursor.progress)
    this.#progress = state.shareStates.get(group, queue)
    this.#start = cursor.start
    // no pull will come that takes it
    broker.offsets.takeReset(group, topic, queue.queueId)
    offsets.commit(queue.queueId, this.#start)
  }
}
