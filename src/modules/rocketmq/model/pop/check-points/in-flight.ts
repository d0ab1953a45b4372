import { DeadlineBuckets } from '../../../../../base/deadline-buckets.ts'
import type { GroupTopicState } from '../../../../../broker/topics/offsets/consumer-offsets.ts'
import { PopCheckPoint } from './check-point.ts'
import { PopQueue, type TakenMessages } from './pop-queue.ts'

/** Granularity of the redelivery deadlines of popped messages. */
export const DUE_TICK_MS = 100

/** A group may always hold this many unacknowledged messages per queue, however scarce memory is. */
export const GUARANTEED_IN_FLIGHT = 64

/** Estimated memory of a check point and of each message in it. */
const [CHECK_POINT_BYTES, MESSAGE_BYTES] = [512, 64]

interface StoredCheckPoint {
  readonly point: PopCheckPoint
  readonly reviveOffset: number
}

/**
 * Popped messages of all groups, with the clients that hold them and the deadlines. Replaces
 * RocketMQ's check points and reviver, but needs no scans. Has no clock or I/O: callers pass the
 * time, and act on what is returned.
 */
export class InFlight {
  /** Called when an ack brings a queue's unacknowledged messages below `GUARANTEED_IN_FLIGHT`. */
  onBelowGuaranteed: (queue: PopCheckPoint['queue']) => void = () => undefined
  readonly #queues = new Map<GroupTopicState, Map<number, PopQueue>>()
  readonly #deadlines = new DeadlineBuckets<PopCheckPoint>(DUE_TICK_MS)
  /** The stored check points, in revive log order. */
  #recorded: StoredCheckPoint[] = []
  /** Moving average of the number of messages per pop, for the memory estimate. */
  #meanMessagesPerPop = 0

  /** Whether no message is in flight. */
  get isEmpty(): boolean {
    return this.#deadlines.count === 0
  }

  get memoryBytes(): number {
    return this.#deadlines.count * (CHECK_POINT_BYTES + Math.ceil(this.#meanMessagesPerPop) * MESSAGE_BYTES)
  }

  /** Returns the state of a group's pops in a queue. */
  queue(offsets: GroupTopicState, queueId: number): PopQueue {
    const queues = this.#queues.get(offsets) ?? new Map<number, PopQueue>()
    this.#queues.set(offsets, queues)
    const queue = queues.get(queueId) ?? new PopQueue(offsets, queueId)
    queues.set(queueId, queue)
    return queue
  }

  /** Returns the open check point of a message. */
  openCheckPointOf(
    offsets: GroupTopicState | undefined,
    queueId: number,
    queueOffset: number,
  ): PopCheckPoint | undefined {
    const point = offsets && this.find(offsets, queueId)?.holders.get(queueOffset)
    return point?.isOpen(queueOffset) ? point : undefined
  }

  /** Number of messages in a queue that clients of a group hold. */
  heldCount(offsets: GroupTopicState, queueId: number): number {
    return this.find(offsets, queueId)?.holders.size ?? 0
  }

  /** Wall clock time of the earliest pop that still has unacknowledged messages in a queue. */
  heldSinceMs(offsets: GroupTopicState, queueId: number): number | undefined {
    const first = this.find(offsets, queueId)?.holders.values().next().value
    return first && first.popTimeMs + first.clockSetByMs
  }

  /** Returns the state of a group's pops in a queue, if it has any. */
  find(offsets: GroupTopicState, queueId: number): PopQueue | undefined {
    return this.#queues.get(offsets)?.get(queueId)
  }

  /** Makes popped messages invisible, and returns their check point. The caller must report whether it was stored. */
  take(queue: PopQueue, taken: TakenMessages): PopCheckPoint {
    const point = queue.take(taken)
    this.#deadlines.add(point, point.dueMs)
    this.#meanMessagesPerPop += (taken.queueOffsets.length - this.#meanMessagesPerPop) / this.#deadlines.count
    return point
  }

  /** Called when the revive log has stored the check point of a pop. */
  recorded(point: PopCheckPoint, reviveOffset: number): void {
    this.#setReviveOffset(point, reviveOffset)
    point.queue.recorded(point)
  }

  /** Called when the revive log could not store the check point. Its messages are available again. */
  refused(point: PopCheckPoint): void {
    for (const gone of point.queue.refused(point)) this.#deadlines.delete(gone)
  }

  /**
   * Called when the revive log has stored a check point with a new invisible time.
   * @returns false if the message was settled meanwhile; the new check point is then settled too, and the caller must
   * record that
   */
  change(point: PopCheckPoint, queueOffset: number, reviveOffset: number): boolean {
    const isOpen = point.queue.holders.get(queueOffset)?.isOpen(queueOffset) === true
    if (!isOpen) point.settle(queueOffset)
    this.replace(point)
    this.#setReviveOffset(point, reviveOffset)
    return isOpen
  }

  /**
   * Restores a check point from the revive log after a start. Ignores messages at or above the
   * group's offset: they are popped again.
   * @returns undefined if no messages are left
   */
  restore(
    queue: PopQueue,
    given: Omit<TakenMessages, 'nextOffset'>,
    reviveOffset: number,
  ): PopCheckPoint | undefined {
    const committed = queue.position ?? 0
    const queueOffsets = given.queueOffsets.filter((offset) => offset < committed)
    if (queueOffsets.length === 0) return undefined
    const point = new PopCheckPoint(queue, { ...given, queueOffsets })
    this.replace(point)
    this.#setReviveOffset(point, reviveOffset)
    return point
  }

  /** During recovery, marks a popped message as settled, as the revive log has recorded. */
  restoreSettled(queue: PopQueue, queueOffset: number, popTimeMs: number): void {
    const point = queue.holders.get(queueOffset)
    if (point?.popTimeMs === popTimeMs) this.settled(point, queueOffset)
  }

  /** Called when the revive log has recorded that a message is settled. */
  settled(point: PopCheckPoint, queueOffset: number): void {
    point.record(queueOffset)
    const { holders } = point.queue
    const isFreed = holders.get(queueOffset) === point && holders.delete(queueOffset)
    if (isFreed && holders.size === GUARANTEED_IN_FLIGHT - 1) this.onBelowGuaranteed(point.queue)
    if (point.isClosed) this.#deadlines.delete(point)
  }

  /** Called when the record of a check point was written again at a new offset. */
  moved(point: PopCheckPoint, reviveOffset: number): void {
    if (!point.isClosed) this.#setReviveOffset(point, reviveOffset)
  }

  /** Called when the wall clock has jumped. Preserves the remaining invisible times. */
  clockSet(byMs: number): void {
    for (const point of this.#deadlines.items()) point.clockSetByMs += byMs
    this.#deadlines.clockSet(byMs)
  }

  /**
   * Returns the check points whose deadline has passed. The caller redelivers their open messages
   * or postpones them.
   */
  dueCheckPoints(nowMs: number): PopCheckPoint[] {
    return this.#deadlines.takeDueItems(nowMs).filter(({ openCount }) => openCount > 0)
  }

  /** Sets when the open messages of a check point are due again. */
  postpone(point: PopCheckPoint, untilMs: number): void {
    if (!point.isClosed) this.#deadlines.add(point, untilMs)
  }

  /** Restarts a group at an offset. Releases the messages it holds from there on. */
  reset(queue: PopQueue, offset: number): void {
    for (const [held, point] of [...queue.holders]) if (held >= offset) this.settled(point, held)
    queue.restartAt(offset)
  }

  /** Releases all messages that a group holds in a queue. None of them is delivered again. */
  releaseAll(queue: PopQueue): void {
    for (const [held, point] of [...queue.holders]) this.settled(point, held)
    const { position } = queue
    if (position !== undefined) queue.restartAt(position)
  }

  /** Removes queues of deleted groups and topics. */
  forgetDeleted(): void {
    for (const [offsets, queues] of this.#queues) {
      if (!offsets.isDeleted) continue
      this.#queues.delete(offsets)
      for (const queue of queues.values()) {
        for (const [held, point] of [...queue.holders]) this.settled(point, held)
      }
    }
  }

  /** The oldest check point whose record is still needed. Undefined if there is none. */
  get oldest(): PopCheckPoint | undefined {
    const first = this.#recorded.findIndex(({ point, reviveOffset }) => isNeeded(point, reviveOffset))
    this.#recorded = first < 0 ? [] : this.#recorded.slice(first)
    return this.#recorded[0]?.point
  }

  /**
   * Called when the revive log is needed only from `neededFrom` on. Updates the ranges in which groups may still hold
   * messages.
   * @param reviveEnd end offset of the revive log
   * @param durableEnd end offset of its records that survive a power loss
   */
  trimmed(neededFrom: number, reviveEnd: number, durableEnd = reviveEnd): void {
    for (const queues of this.#queues.values()) {
      for (const queue of queues.values()) queue.trimmed(neededFrom, reviveEnd, durableEnd)
    }
  }

  /**
   * Returns check points whose records are needed and older than an offset of the revive log,
   * oldest first. Leaves out those with messages that are being settled or changed: their record
   * must not follow the record of that change.
   */
  olderThan(reviveOffset: number, countMax: number): PopCheckPoint[] {
    const older: PopCheckPoint[] = []
    for (const each of this.#recorded) {
      if (each.reviveOffset >= reviveOffset || older.length >= countMax) break
      if (isNeeded(each.point, each.reviveOffset) && !each.point.isPending) older.push(each.point)
    }
    return older
  }

  /** All check points with open messages. */
  points(): Set<PopCheckPoint> {
    return new Set(
      this.#recorded.filter((each) => isNeeded(each.point, each.reviveOffset)).map(({ point }) => point),
    )
  }

  /** Makes a check point replace earlier ones for the same messages. Recovery infers this, so no record is written. */
  replace(point: PopCheckPoint): void {
    const { holders } = point.queue
    for (const offset of point.queueOffsets) {
      const before = holders.get(offset)
      if (before) this.settled(before, offset)
      holders.set(offset, point)
    }
    this.#deadlines.add(point, point.dueMs)
  }

  #setReviveOffset(point: PopCheckPoint, reviveOffset: number): void {
    point.reviveOffset = reviveOffset
    this.#recorded.push({ point, reviveOffset })
  }
}

function isNeeded(point: PopCheckPoint, reviveOffset: number): boolean {
  return !point.isClosed && point.reviveOffset === reviveOffset
}
