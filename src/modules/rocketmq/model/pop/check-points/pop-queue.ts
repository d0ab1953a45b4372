import type { GroupTopicState } from '../../../../../broker/topics/offsets/consumer-offsets.ts'
import type { PopRange } from '../../../../../protocol/body/consumer-offsets-body.ts'
import { PopCheckPoint, type PopQueueState } from './check-point.ts'

/** Messages that a pop found in a queue. */
export interface TakenMessages {
  /** Queue offset at which the read began. */
  readonly startOffset: number
  /** Queue offset after the last entry that was read. */
  readonly nextOffset: number
  readonly queueOffsets: readonly number[]
  readonly popTimeMs: number
  readonly invisibleMs: number
}

interface UnrecordedCheckPoint {
  readonly point: PopCheckPoint
  readonly startOffset: number
}

/**
 * State of one group's pops from one queue: the next offset, and the check points of its messages.
 *
 * The group's offset is committed up to the first check point that the revive log has not stored
 * yet. After a crash, messages below that offset are restored from the revive log, and the others
 * are popped again.
 */
export class PopQueue implements PopQueueState {
  readonly offsets: GroupTopicState
  readonly queueId: number
  readonly holders = new Map<number, PopCheckPoint>()
  /** Connection of the member that made the last ordered pop; -1 if unknown. */
  orderedConnectionId = -1
  #next: number | undefined
  /** The offset that this object last committed. A different stored value means that a client or admin changed it. */
  #committed: number | undefined
  /** Check points that the revive log has not stored yet, oldest first. */
  #unrecorded: UnrecordedCheckPoint[] = []
  #unloggedFrom = Number.POSITIVE_INFINITY
  /** Offset to which a client or admin moved the group, past all popped messages. Commits never go below it. */
  #skippedEnd = 0
  /** The offset range in which the group may hold popped messages (`GroupTopicState.popRanges`). */
  #heldRange: PopRange | undefined
  /** Future start of the range of held messages; applies once the revive log is trimmed up to `reviveEnd`. */
  #nextRangeStart: { readonly offset: number; readonly reviveEnd: number } | undefined
  /** The revive log's end when the group was first seen to hold no messages after its last pop. */
  #reviveEndWhenEmpty: number | undefined

  constructor(offsets: GroupTopicState, queueId: number) {
    this.offsets = offsets
    this.queueId = queueId
    this.#heldRange = offsets.popRanges?.get(queueId)
  }

  get group(): string {
    return this.offsets.group
  }

  get topic(): string {
    return this.offsets.topic
  }

  /** Offset at which the next pop starts; follows commits by others. Undefined if the group has no offset. */
  get position(): number | undefined {
    const committed = this.offsets.get(this.queueId)
    if (committed !== this.#committed && this.#unrecorded.length === 0) {
      if (committed !== undefined && committed >= (this.#next ?? 0)) this.#skippedEnd = committed
      this.#next = committed
      this.#committed = committed
    }
    return this.#next
  }

  /** Sets where the next pop starts, if the messages in between do not exist or do not match the filter. */
  moveTo(offset: number): void {
    this.#next = offset
    this.#commit()
  }

  /** Restarts the group at an offset. Messages in between are not treated as lost. */
  restartAt(offset: number): void {
    this.#setHeldRange(undefined)
    this.moveTo(offset)
  }

  /** Makes popped messages invisible, and returns their check point. The caller must report whether it was stored. */
  take(taken: TakenMessages): PopCheckPoint {
    const point = new PopCheckPoint(this, taken)
    for (const offset of taken.queueOffsets) this.holders.set(offset, point)
    this.#unrecorded.push({ point, startOffset: taken.startOffset })
    this.#next = taken.nextOffset
    this.#reviveEndWhenEmpty = undefined
    const { startOffset } = taken
    if (!this.#heldRange || startOffset < this.#heldRange.from)
      this.#setHeldRange({ from: startOffset, end: startOffset })
    return point
  }

  /**
   * Called after a trim of the revive log. Shrinks the offset range in which the group may hold popped messages, or
   * removes the range if the group holds none.
   * @param neededFrom offset of the oldest needed record of the revive log
   */
  trimmed(neededFrom: number, reviveEnd: number, durableEnd = reviveEnd): void {
    const [range, next] = [this.#heldRange, this.#nextRangeStart]
    if (!range) return
    if (this.holders.size === 0 && this.#unrecorded.length === 0) this.#reviveEndWhenEmpty ??= reviveEnd
    if (this.#reviveEndWhenEmpty !== undefined && this.#reviveEndWhenEmpty <= durableEnd) {
      this.#setHeldRange(undefined)
      return
    }
    if (next && next.reviveEnd > neededFrom) return
    if (next && next.offset !== range.from) {
      range.from = next.offset
      this.offsets.setPopRange(this.queueId, range)
    }
    this.#nextRangeStart = { offset: this.offsets.get(this.queueId) ?? 0, reviveEnd }
  }

  recorded(point: PopCheckPoint): void {
    this.#unrecorded = this.#unrecorded.filter((each) => each.point !== point)
    if (this.#heldRange)
      this.#heldRange.end = Math.max(this.#heldRange.end, (point.queueOffsets.at(-1) ?? -1) + 1)
    this.#commit()
  }

  unlogged(point: PopCheckPoint): void {
    this.#unrecorded = this.#unrecorded.filter((each) => each.point !== point)
    this.#unloggedFrom = Math.min(this.#unloggedFrom, point.startOffset)
    this.#skippedEnd = Math.min(this.#skippedEnd, point.startOffset)
  }

  commitUpTo(offset: number): void {
    this.#unloggedFrom = offset
    const { position } = this
    if (position !== undefined) this.moveTo(position)
  }

  refused(point: PopCheckPoint): PopCheckPoint[] {
    const index = this.#unrecorded.findIndex((each) => each.point === point)
    if (index < 0) return []
    const gone = this.#unrecorded.splice(index)
    for (const each of gone) this.release(each.point)
    this.#next = point.startOffset
    return gone.map((each) => each.point)
  }

  /** Releases the messages of a check point. */
  release(point: PopCheckPoint): void {
    for (const offset of point.queueOffsets) {
      if (this.holders.get(offset) === point) this.holders.delete(offset)
      point.record(offset)
    }
  }

  #setHeldRange(range: PopRange | undefined): void {
    if (range === this.#heldRange) return
    this.#heldRange = range
    this.#nextRangeStart = undefined
    this.offsets.setPopRange(this.queueId, range)
  }

  #commit(): void {
    const offset = this.#unrecorded[0]?.startOffset ?? this.#next
    if (offset === undefined) return
    this.#committed = Math.min(offset, Math.max(this.#unloggedFrom, this.#skippedEnd))
    this.offsets.commit(this.queueId, this.#committed)
  }
}
