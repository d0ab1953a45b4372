import { MqError } from '../../../../../base/errors.ts'
import type { Logger } from '../../../../../base/host.ts'
import { lowestOf } from '../../../../../base/lists.ts'
import type { Metadata } from '../../../../../broker/tables/metadata/metadata.ts'
import type { MessageStore } from '../../../../../store/message-store.ts'
import type { PopCheckPoint, PopQueueState } from './check-point.ts'
import type { InFlight } from './in-flight.ts'
import type { ReviveLog } from './revive-log.ts'

/**
 * Timer ticks (100 ms) that an ack waits for earlier messages before their check points are written (`record`), before
 * that write may use the last disk space (`urgent`), and before the ack fails (`fail`).
 */
const ACK_WAIT_TICKS = { record: 2, urgent: 15, fail: 25 } as const

interface WaitingAck {
  readonly queue: Pick<PopQueueState, 'offsets' | 'queueId'>
  readonly queueOffset: number
  readonly done: (isStored: boolean) => void
  ticks: number
}

interface UnloggedPopsParts {
  readonly store: MessageStore
  readonly log: Logger
  readonly metadata: Metadata
  readonly inFlight: InFlight
  readonly reviveLog: ReviveLog
  /** Runs a callback later in the same turn (`Turn.addWork`). */
  readonly addWork: (callback: () => void) => void
}

/**
 * Keeps check points only in memory while the disk is nearly full (docs/decisions/0050-pops-without-records.md). The
 * group's offset stays at the first unacknowledged message, and an ack is confirmed once the offset is beyond its
 * message.
 */
export class UnloggedPops {
  readonly #parts: UnloggedPopsParts
  readonly #points = new Set<PopCheckPoint>()
  /** Check points with the log offset that must be durable before the group's offset may pass them. */
  readonly #logEnds = new Map<PopCheckPoint, number>()
  /** Check points of messages popped again after a rewind, each with the log offset that must become durable. */
  readonly #repeatedPops = new Map<PopCheckPoint, number>()
  /** Per check point, the first message that the group's offset must not pass. Default: the start offset. */
  readonly #offsetLimits = new WeakMap<PopCheckPoint, number>()
  #acks: WaitingAck[] = []
  #willConfirm = false
  #wasDiskSpaceLow = false

  constructor(parts: UnloggedPopsParts) {
    this.#parts = parts
  }

  get isEmpty(): boolean {
    return (
      this.#points.size === 0 &&
      this.#logEnds.size === 0 &&
      this.#repeatedPops.size === 0 &&
      this.#acks.length === 0
    )
  }

  /** Keeps a pop's check points in memory. @returns false if they belong in the revive log instead */
  take(points: readonly PopCheckPoint[]): boolean {
    this.#recordIfPossible()
    if (!this.#wasDiskSpaceLow && this.#points.size === 0) return false
    for (const point of points) {
      this.#points.add(point)
      point.queue.unlogged(point)
    }
    return true
  }

  /** Gives one message a new check point in memory. @returns false if that needs a revive log record */
  change(from: PopCheckPoint, point: PopCheckPoint): boolean {
    if (!this.#points.has(from)) return false
    this.#points.add(point)
    this.#parts.inFlight.replace(point)
    return true
  }

  /**
   * Settles a message in memory, and calls back when the group's committed offset is beyond the message.
   * @returns false if a revive log record is needed instead
   */
  settle(point: PopCheckPoint, queueOffset: number, done?: (isStored: boolean) => void): boolean {
    if (!this.#points.has(point)) return false
    this.#parts.inFlight.settled(point, queueOffset)
    if (done) this.#addWaitingAck(point.queue, queueOffset, done)
    return true
  }

  /** Calls back once the group's committed offset is beyond the message; recovery ignores its ack until then. */
  whenPassed(point: PopCheckPoint, queueOffset: number, done: WaitingAck['done']): void {
    if (this.#logEnds.has(point) || this.#points.size > 0) this.#addWaitingAck(point.queue, queueOffset, done)
    else done(true)
  }

  /** Confirms a repeated ack of a message that nobody holds. The first ack may have settled it only in memory. */
  confirmRepeatedAck(queue: WaitingAck['queue'], queueOffset: number, done: WaitingAck['done']): void {
    if (this.#points.size + this.#logEnds.size > 0) this.#addWaitingAck(queue, queueOffset, done)
    else done(this.#parts.metadata.hasRoom)
  }

  #addWaitingAck(queue: WaitingAck['queue'], queueOffset: number, done: WaitingAck['done']): void {
    this.#acks.push({ queue, queueOffset, done, ticks: 0 })
    if (!this.#willConfirm) this.#parts.addWork(this.#confirmWaitingAcks)
    this.#willConfirm = true
  }

  /** Called when a retry or dead letter was appended for a message of this check point. */
  copied(point: PopCheckPoint): void {
    if (this.#points.has(point)) this.#logEnds.set(point, this.#parts.store.log.end)
  }

  /**
   * Called when a pop's check point is stored. If the group was rewound, its offset waits until the record is durable:
   * after a power loss, `LostPops` would mistake the first delivery's records for the lost one.
   */
  holdIfRepeated(point: PopCheckPoint): void {
    const { copyRule, log, settings } = this.#parts.store
    if (point.startOffset >= point.queue.offsets.rewoundFrom(point.queueId)) return
    if (settings.flushDiskType === 'SYNC_FLUSH' || copyRule?.isRevocable) return
    this.#repeatedPops.set(point, log.end)
    point.queue.unlogged(point)
  }

  tick(): void {
    if (this.isEmpty) return
    for (const ack of this.#acks) ack.ticks++
    this.#recordIfPossible(this.#acks[0]?.ticks)
    this.#confirmWaitingAcks()
  }

  readonly #confirmWaitingAcks = (): void => {
    const { metadata } = this.#parts
    const acks = this.#acks
    this.#acks = []
    this.#willConfirm = false
    this.moveOffsets()
    for (const ack of acks) {
      const { offsets, queueId } = ack.queue
      const isPassed = offsets.isDeleted || (offsets.get(queueId) ?? 0) > ack.queueOffset
      if (isPassed || ack.ticks >= ACK_WAIT_TICKS.fail)
        metadata.whenFlushed(ack.done, isPassed && metadata.hasRoom)
      else this.#acks.push(ack)
    }
  }

  /** Advances each group's offset up to its first check point that a restart could lose. */
  moveOffsets(): void {
    const { copyRule, log } = this.#parts.store
    // Wait for slaves, which can get an offset before the log. A Raft group commits both in order.
    const slaveEnds = copyRule?.isRevocable ? undefined : copyRule?.replicaEnds?.()
    const safeEnd = Math.min(log.durableEnd, lowestOf(slaveEnds ?? []))
    const firsts = new Map<PopQueueState, number>()
    for (const point of [...this.#points, ...this.#logEnds.keys(), ...this.#repeatedPops.keys()]) {
      if (point.isClosed) this.#points.delete(point)
      this.#removeIfDurable(this.#logEnds, point, safeEnd)
      this.#removeIfDurable(this.#repeatedPops, point, log.durableEnd)
      const first = firsts.get(point.queue) ?? Number.POSITIVE_INFINITY
      const isNeeded = this.#points.has(point) || this.#logEnds.has(point) || this.#repeatedPops.has(point)
      firsts.set(point.queue, isNeeded ? Math.min(first, this.#offsetLimitOf(point)) : first)
    }
    for (const [queue, first] of firsts) if (!queue.offsets.isDeleted) queue.commitUpTo(first)
  }

  /** Returns how far the group's offset may advance in a check point: past settled messages with durable retries. */
  #offsetLimitOf(point: PopCheckPoint): number {
    const { queue, queueOffsets, startOffset } = point
    const isFree = !this.#logEnds.has(point) && !this.#repeatedPops.has(point)
    const first = isFree ? queueOffsets.find((offset) => queue.holders.get(offset) === point) : undefined
    if (first !== undefined && first !== queueOffsets[0]) this.#offsetLimits.set(point, first)
    return this.#offsetLimits.get(point) ?? startOffset
  }

  #removeIfDurable(logEnds: Map<PopCheckPoint, number>, point: PopCheckPoint, safeEnd: number): void {
    // Use the log's current end if it is lower, because a failed write can have shortened the log.
    if (Math.min(logEnds.get(point) ?? 0, this.#parts.store.log.end) <= safeEnd) logEnds.delete(point)
  }

  /** Writes the in-memory check points in offset order, before later pops, or recovery would treat them as settled. */
  #recordIfPossible(waitedTicks = 0): void {
    const { log, store } = this.#parts
    const isLow = store.isSpareSpaceLow
    if (isLow && !this.#wasDiskSpaceLow)
      log.warn(
        {},
        'pops are no longer recorded, as the disk is nearly full. A restart can repeat unacknowledged messages',
      )
    this.#wasDiskSpaceLow = isLow
    if ((isLow && waitedTicks < ACK_WAIT_TICKS.record) || this.#points.size === 0) return
    const points = [...this.#points].sort((one, other) => one.startOffset - other.startOffset)
    // Wait while a retry is being written, because its message can become open again.
    if (points.some(({ isPending }) => isPending)) return
    try {
      for (const point of points) this.#record(point, waitedTicks >= ACK_WAIT_TICKS.urgent)
    } catch (error) {
      // The remaining check points stay in memory until the log accepts them.
      if (!(error instanceof MqError)) throw error
    }
  }

  #record(point: PopCheckPoint, isUrgent: boolean): void {
    const { inFlight, reviveLog, store } = this.#parts
    if (!point.isClosed)
      reviveLog.putPoint(
        point,
        (isStored, reviveOffset) => {
          if (isStored) inFlight.recorded(point, reviveOffset)
          else this.#points.add(point)
        },
        isUrgent,
      )
    this.#logEnds.set(point, store.log.end)
    this.#points.delete(point)
  }
}
