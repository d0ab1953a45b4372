import { DeadlineTimer } from './deadline-timer.ts'
import type { Clock } from './host.ts'
import { WorkSlices } from './work-slices.ts'

const TICK_MS = 100
const SLOT_COUNT = 4096

export interface Timed {
  /** The tick at which the item is due; 0 if it is not scheduled. Only the timing wheel sets it. */
  dueTick: number
  /** Called at the deadline. Must not throw. */
  onDeadline(): void
}

/** One timer for millions of deadlines. They fire up to 100 ms late, and in time slices. */
export class TimingWheel {
  readonly #clock: Clock
  readonly #timer: DeadlineTimer
  /** Scheduled items by their tick modulo `SLOT_COUNT`. Empty sets are removed. */
  readonly #slots = new Map<number, Set<Timed>>()
  /** The last tick that has begun. */
  #tick = 0
  #isAdvancing = false
  #isStopped = false

  constructor(clock: Clock) {
    this.#clock = clock
    this.#timer = new DeadlineTimer(clock, () => void this.#advance())
  }

  /** Schedules an item, and replaces its earlier deadline. */
  set(item: Timed, delayMs: number): void {
    this.cancel(item)
    if (this.#isStopped) return
    const nowMs = this.#clock.monoMs()
    if (this.#slots.size === 0) this.#tick = Math.floor(nowMs / TICK_MS)
    item.dueTick = Math.max(Math.ceil((nowMs + delayMs) / TICK_MS), this.#tick + 1)
    const index = item.dueTick % SLOT_COUNT
    this.#slots.set(index, (this.#slots.get(index) ?? new Set<Timed>()).add(item))
    this.#timer.fireBy(Math.min(item.dueTick, this.#tick + SLOT_COUNT) * TICK_MS)
  }

  cancel(item: Timed): void {
    if (item.dueTick === 0) return
    const index = item.dueTick % SLOT_COUNT
    const slot = this.#slots.get(index)
    item.dueTick = 0
    if (slot?.delete(item) && slot.size === 0) this.#slots.delete(index)
  }

  /** Cancels all deadlines. Nothing fires afterwards. */
  stop(): void {
    this.#isStopped = true
    this.#timer.cancel()
    for (const slot of this.#slots.values()) slot.clear()
    this.#slots.clear()
  }

  async #advance(): Promise<void> {
    if (this.#isAdvancing) return
    this.#isAdvancing = true
    const slices = new WorkSlices(this.#clock)
    while ((this.#tick + 1) * TICK_MS <= this.#clock.monoMs())
      for (const item of this.#slots.get(++this.#tick % SLOT_COUNT) ?? [])
        if (slices.isDue(this.#fireIfDue(item))) await slices.pause()
    this.#isAdvancing = false
    if (this.#slots.size === 0) return
    let next = this.#tick + 1
    while (!this.#slots.has(next % SLOT_COUNT)) next++
    this.#timer.fireBy(next * TICK_MS)
  }

  /** Fires an item if it is due. @returns the cost of this step for `WorkSlices` */
  #fireIfDue(item: Timed): number {
    if (item.dueTick > this.#tick) return 1 / 64
    this.cancel(item)
    item.onDeadline()
    return 1
  }
}
