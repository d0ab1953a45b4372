import type { Clock, LocalTime, Timer } from './host.ts'
import { WatchedClock } from './watched-clock.ts'

/** Clocks agree if they differ by no more than this. */
export const CLOCK_TOLERANCE_MS = 2000

/** A smaller change of the difference is the noise of its measurement. */
const NOISE_MS = 100

/** The clock of another machine, read over the network. */
export interface ClockReading {
  /** Its time minus the monotonic time of this process. */
  readonly offsetMs: number
  /** Half of the round trip. */
  readonly errorMs: number
}

/** For a time that another machine has read between two monotonic times of this process. */
export function readingOf(timeMs: number, { fromMs, toMs }: { fromMs: number; toMs: number }): ClockReading {
  return { offsetMs: timeMs - (fromMs + toMs) / 2, errorMs: (toMs - fromMs) / 2 }
}

/**
 * The time of a group of replicas (decision 0040). It is that of the machine while the two agree. Otherwise it
 * continues at the pace of the monotonic clock, so a wrong machine clock never reaches the store.
 */
export class GroupClock implements Clock {
  /** Whether a step of the machine's clock needs the consent of other replicas. */
  isShared = false
  /** How far the machine's clock was ahead of the group at the start. Infinite while that is being found out. */
  startedAheadMs = 0
  readonly machine: WatchedClock
  #aheadMs = 0
  /** Sum of the steps of the machine's clock. */
  #setMs = 0
  #isSettled = false

  constructor(machine: Clock) {
    this.machine = new WatchedClock(machine)
    this.machine.onSet((byMs) => {
      this.#setMs += byMs
      if (this.isShared || this.#aheadMs !== 0) this.#aheadMs = beyondTolerance(this.#aheadMs + byMs)
    })
  }

  /** How far the machine's clock is ahead of this one. Negative if it is behind, and 0 if they agree. */
  get aheadMs(): number {
    // a reading notices a step
    this.machine.nowMs()
    return this.#aheadMs
  }

  /** Whether this time comes from a leader or master, and is no guess. */
  get isSettled(): boolean {
    return this.#isSettled
  }

  /** Sets this clock to another one. */
  follow({ errorMs, offsetMs }: ClockReading): void {
    const aheadMs = Math.round(this.machine.nowMs() - this.monoMs() - offsetMs)
    if (Math.abs(aheadMs - this.#aheadMs) > errorMs + NOISE_MS) this.#aheadMs = beyondTolerance(aheadMs)
  }

  settle(): void {
    if (!this.#isSettled) this.startedAheadMs = this.aheadMs - this.#setMs
    this.#isSettled = true
  }

  /** Takes the time of a slave. Either clock may be wrong, so the earliest counts, and only for `startedAheadMs`. */
  compareStart(otherMs: number): void {
    const aheadMs = beyondTolerance(this.machine.nowMs() - this.#setMs - otherMs)
    this.startedAheadMs = Math.max(this.startedAheadMs, aheadMs)
  }

  nowMs(): number {
    return this.machine.nowMs() - this.#aheadMs
  }

  monoMs(): number {
    return this.machine.monoMs()
  }

  sleptMs(): number {
    return this.machine.sleptMs()
  }

  after(delayMs: number, callback: () => void): Timer {
    return this.machine.after(delayMs, callback)
  }

  endOfTurn(callback: () => void): void {
    this.machine.endOfTurn(callback)
  }

  localTime(epochMs: number): LocalTime {
    return this.machine.localTime(epochMs)
  }
}

/** For example "90 s ahead of". */
export function differenceText(aheadMs: number): string {
  return `${Math.round(Math.abs(aheadMs) / 1000)} s ${aheadMs > 0 ? 'ahead of' : 'behind'}`
}

function beyondTolerance(aheadMs: number): number {
  return Math.abs(aheadMs) > CLOCK_TOLERANCE_MS ? aheadMs : 0
}
