import { MqError } from '../../../../../base/errors.ts'
import type { Logger } from '../../../../../base/host.ts'
import { lowestOf } from '../../../../../base/lists.ts'
import type { Metadata } from '../../../../../broker/tables/metadata/metadata.ts'
import type { MessageStore } from '../../../../../store/message-store.ts'
import type { PopCheckPoint, PopPlace } from './check-point.ts'
import type { InFlight } from './in-flight.ts'
import type { ReviveLog } from './revive-log.ts'

/** Ticks for which an ack waits for earlier ones: until these are recorded, until that may use the last space, and until it fails. */
const WAITS = { record: 2, urgent: 15, fail: 25 } as const

interface WaitingAck {
  readonly queue: Pick<PopPlace, 'offsets' | 'queueId'>
  readonly queueOffset: number
  readonly done: (isStored: boolean) => void
  ticks: number
}

interface Parts {
  readonly store: MessageStore
  readonly log: Logger
  readonly metadata: Metadata
  readonly inFlight: InFlight
  readonly reviveLog: ReviveLog
  /** See `Turn.addWork`. */
  readonly addWork: (callback: () => void) => void
}

/**
 * Check points that stay in memory while the disk is nearly full. The group's offset waits for them, and an ack is
 * confirmed when the offset has passed it (docs/decisions/0050-pops-without-records.md). It also waits for repeated pops.
 */
export class UnloggedPops {
  readonly #parts: Parts
  readonly #points = new Set<PopCheckPoint>()
  /** Check points that rely on the log up to an offset. The group's offset waits until that cannot be lost. */
  readonly #logEnds = new Map<PopCheckPoint, number>()
  /** Check points of `holdIfRepeated`, with the log offset that must become durable. */
  readonly #repeated = new Map<PopCheckPoint, number>()
  /** The first message of a check point for which the offset waits. Default: its start. */
  readonly #firsts = new WeakMap<PopCheckPoint, number>()
  #acks: WaitingAck[] = []
  #willConfirm = false
  #wasLow = false

  constructor(parts: Parts) {
    this.#parts = parts
  }

  get isEmpty(): boolean {
    return (
      this.#points.size === 0 &&
      this.#logEnds.size === 0 &&
      this.#repeated.size === 0 &&
      this.#acks.length === 0
    )
  }

  /** @returns false if the check points of this pop belong in the revive log */
  take(points: readonly PopCheckPoint[]): boolean {
    this.#recordIfPossible()
    if (!this.#wasLow && this.#points.size === 0) return false
    for (const point of points) {
      this.#points.add(point)
      point.queue.unlogged(point)
    }
    return true
  }

  /** Gives one message a new check point. @returns false if that needs a record */
  change(from: PopCheckPoint, point: PopCheckPoint): boolean {
    if (!this.#points.has(from)) return false
    this.#points.add(point)
    this.#parts.inFlight.replace(point)
    return true
  }

  /**
   * Ends a settled message, and calls back when the group's offset has passed it.
   * @returns false if that needs a record
   */
  settle(point: PopCheckPoint, queueOffset: number, done?: (isStored: boolean) => void): boolean {
    if (!this.#points.has(point)) return false
    this.#parts.inFlight.settled(point, queueOffset)
    if (done) this.#wait(point.queue, queueOffset, done)
    return true
  }

  /** Calls back when a start would use the recorded ack of a message. It ignores those from the group's offset on. */
  whenPassed(point: PopCheckPoint, queueOffset: number, done: WaitingAck['done']): void {
    if (this.#logEnds.has(point) || this.#points.size > 0) this.#wait(point.queue, queueOffset, done)
    else done(true)
  }

  /** Confirms the ack of a message that nobody holds. An earlier ack may have ended it only in memory, and failed. */
  repeat(queue: WaitingAck['queue'], queueOffset: number, done: WaitingAck['done']): void {
    if (this.#points.size + this.#logEnds.size > 0) this.#wait(queue, queueOffset, done)
    else done(this.#parts.metadata.hasRoom)
  }

  #wait(queue: WaitingAck['queue'], queueOffset: number, done: WaitingAck['done']): void {
    this.#acks.push({ queue, queueOffset, done, ticks: 0 })
    if (!this.#willConfirm) this.#parts.addWork(this.#confirm)
    this.#willConfirm = true
  }

  /** Called when a retry or a dead letter of a check point was appended. */
  copied(point: PopCheckPoint): void {
    if (this.#points.has(point)) this.#logEnds.set(point, this.#parts.store.log.end)
  }

  /**
   * Called when the check point of a pop is stored. If the group has gone back, its offset waits until the record is
   * durable: after a power loss, `LostPops` would take the records of the first delivery for the lost one.
   */
  holdIfRepeated(point: PopCheckPoint): void {
    const { copyRule, log, settings } = this.#parts.store
    if (point.startOffset >= point.queue.offsets.rewoundFrom(point.queueId)) return
    if (settings.flushDiskType === 'SYNC_FLUSH' || copyRule?.isRevocable) return
    this.#repeated.set(point, log.end)
    point.queue.unlogged(point)
  }

  tick(): void {
    if (this.isEmpty) return
    for (const ack of this.#acks) ack.ticks++
    this.#recordIfPossible(this.#acks[0]?.ticks)
    this.#confirm()
  }

  readonly #confirm = (): void => {
    const { metadata } = this.#parts
    const acks = this.#acks
    this.#acks = []
    this.#willConfirm = false
    this.moveOffsets()
    for (const ack of acks) {
      const { offsets, queueId } = ack.queue
      const isPassed = offsets.isDeleted || (offsets.get(queueId) ?? 0) > ack.queueOffset
      if (isPassed || ack.ticks >= WAITS.fail) metadata.whenFlushed(ack.done, isPassed && metadata.hasRoom)
      else this.#acks.push(ack)
    }
  }

  /** Moves the offsets of the groups up to the check points that a restart could lose. */
  moveOffsets(): void {
    const { copyRule, log } = this.#parts.store
    // slaves can get an offset before the log. A Raft group commits both in order
    const slaveEnds = copyRule?.isRevocable ? undefined : copyRule?.replicaEnds?.()
    const safeEnd = Math.min(log.durableEnd, lowestOf(slaveEnds ?? []))
    const firsts = new Map<PopPlace, number>()
    for (const point of [...this.#points, ...this.#logEnds.keys(), ...this.#repeated.keys()]) {
      if (point.isClosed) this.#points.delete(point)
      this.#release(this.#logEnds, point, safeEnd)
      this.#release(this.#repeated, point, log.durableEnd)
      const first = firsts.get(point.queue) ?? Number.POSITIVE_INFINITY
      const isNeeded = this.#points.has(point) || this.#logEnds.has(point) || this.#repeated.has(point)
      firsts.set(point.queue, isNeeded ? Math.min(first, this.#firstOf(point)) : first)
    }
    for (const [queue, first] of firsts) if (!queue.offsets.isDeleted) queue.commitUpTo(first)
  }

  /** Settled messages can be passed, unless their retries or dead letters are not durable yet. */
  #firstOf(point: PopCheckPoint): number {
    const { queue, queueOffsets, startOffset } = point
    const isFree = !this.#logEnds.has(point) && !this.#repeated.has(point)
    const first = isFree ? queueOffsets.find((offset) => queue.holders.get(offset) === point) : undefined
    if (first !== undefined && first !== queueOffsets[0]) this.#firsts.set(point, first)
    return this.#firsts.get(point) ?? startOffset
  }

  #release(logEnds: Map<PopCheckPoint, number>, point: PopCheckPoint, safeEnd: number): void {
    // a failed write can have shortened the log
    if (Math.min(logEnds.get(point) ?? 0, this.#parts.store.log.end) <= safeEnd) logEnds.delete(point)
  }

  /** In the order of their offsets, and before any later pop: `LostPops` takes what records leave out as settled. */
  #recordIfPossible(waitedTicks = 0): void {
    const { log, store } = this.#parts
    const isLow = store.isSpareSpaceLow
    if (isLow && !this.#wasLow)
      log.warn(
        {},
        'pops are no longer recorded, as the disk is nearly full. A restart can repeat unacknowledged messages',
      )
    this.#wasLow = isLow
    if ((isLow && waitedTicks < WAITS.record) || this.#points.size === 0) return
    const points = [...this.#points].sort((one, other) => one.startOffset - other.startOffset)
    // the message of a retry that is being written can become open again
    if (points.some(({ isPending }) => isPending)) return
    try {
      for (const point of points) this.#record(point, waitedTicks >= WAITS.urgent)
    } catch (error) {
      // the others stay in memory until the log accepts them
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
