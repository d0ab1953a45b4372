import type { Logger } from '../../../base/host.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { Metadata } from '../../metadata/metadata.ts'
import type { PopCheckPoint, PopPlace } from './check-point.ts'

interface Parts {
  readonly store: MessageStore
  readonly log: Logger
  readonly metadata: Metadata
  /** See `Turn.addWork`. */
  readonly addWork: (callback: () => void) => void
}

/**
 * Check points that stay in memory, because the records of a whole backlog would not fit on a nearly full disk. The
 * group's offset waits for them, as that of a pull consumer does. So a restart repeats messages, but loses none.
 */
export class UnloggedPops {
  readonly #parts: Parts
  /** A closed one has the end of the log at that time. Its retries and newer check points are before that. */
  readonly #points = new Map<PopCheckPoint, number | undefined>()
  readonly #acks: ((isStored: boolean) => void)[] = []
  #isOn = false

  constructor(parts: Parts) {
    this.#parts = parts
  }

  get isEmpty(): boolean {
    return this.#points.size === 0
  }

  has(point: PopCheckPoint): boolean {
    return this.#points.has(point)
  }

  /** @returns false if the check points of this pop belong in the revive log */
  take(points: readonly PopCheckPoint[]): boolean {
    const { log, store } = this.#parts
    const isOn = store.watch.isSpareSpaceLow
    if (isOn && !this.#isOn)
      log.warn({}, 'pops are no longer recorded, as the disk is nearly full. A restart can repeat messages')
    this.#isOn = isOn
    if (!isOn) return false
    for (const point of points) {
      this.#points.set(point, undefined)
      point.queue.unlogged(point)
    }
    return true
  }

  /** Confirms an acknowledgement when the offsets have moved as far as they can. */
  confirm(done: (isStored: boolean) => void): void {
    if (this.#acks.push(done) === 1) this.#parts.addWork(this.#confirmAll)
  }

  readonly #confirmAll = (): void => {
    this.pass()
    for (const done of this.#acks.splice(0)) this.#parts.metadata.whenFlushed(done, true)
  }

  /** Moves the offsets of groups past the check points that no start would need. */
  pass(): void {
    const { durableEnd, end } = this.#parts.store.log
    const firsts = new Map<PopPlace, number>()
    for (const [point, closedEnd = end] of this.#points) {
      const { isClosed, queue, startOffset } = point
      const first = firsts.get(queue) ?? Number.POSITIVE_INFINITY
      const isOver = isClosed && closedEnd <= durableEnd
      firsts.set(queue, isOver ? first : Math.min(first, startOffset))
      if (isOver) this.#points.delete(point)
      else if (isClosed) this.#points.set(point, Math.min(closedEnd, end))
    }
    for (const [queue, first] of firsts) if (!queue.offsets.isDeleted) queue.commitUpTo(first)
  }
}
