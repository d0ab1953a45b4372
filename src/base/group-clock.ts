import type { Clock, LocalTime, Timer } from './host.ts'
import { WatchedClock } from './watched-clock.ts'

/** Clocks agree if they differ by no more than this. */
export const CLOCK_TOLERANCE_MS = 2000

/** Smaller changes of the clock offset are ignored as measurement noise. */
const NOISE_MS = 100

/** The clock of another machine, read over the network. */
export interface ClockReading {
  /** The other machine's time minus the monotonic time of this process. */
  readonly offsetMs: number
  /** Uncertainty of the reading: half of the round trip. */
  readonly errorMs: number
}

/** Estimates another machine's clock from a time that it read between the local monotonic `fromMs` and `toMs`. */
export function clockReadingOf(
  timeMs: number,
  { fromMs, toMs }: { fromMs: number; toMs: number },
): ClockReading {
  return { offsetMs: timeMs - (fromMs + toMs) / 2, errorMs: (toMs - fromMs) / 2 }
}

/**
 * The common clock of a replica group (decision 0040). It equals the machine's clock while the two agree. Otherwise it
 * advances with the monotonic clock, so a wrong machine clock never reaches the store.
 */
export class GroupClock implements Clock {
  /** Whether other replicas share this time, so that a jump of the machine's clock is not simply adopted. */
  isShared = false
  /** How far the machine's clock was ahead of the group's at startup. Infinite until that is measured. */
  startedAheadMs = 0
  readonly machine: WatchedClock
  #aheadMs = 0
  /** Sum of all jumps of the machine's clock. */
  #jumpsMs = 0
  #isSettled = false

  constructor(machine: Clock) {
    this.machine = new WatchedClock(machine)
    this.machine.onSet((byMs) => {
      this.#jumpsMs += byMs
      if (this.isShared || this.#aheadMs !== 0) this.#aheadMs = zeroIfWithinTolerance(this.#aheadMs + byMs)
    })
  }

  /** How far the machine's clock is ahead of this one. Negative if it is behind, and 0 if they agree. */
  get aheadMs(): number {
    // Reading the machine's clock detects a jump, which updates `#aheadMs`.
    this.machine.nowMs()
    return this.#aheadMs
  }

  /** Whether the group's time is confirmed by a leader or master, and not just assumed. */
  get isSettled(): boolean {
    return this.#isSettled
  }

  /** Synchronizes this clock with a reading of another machine's clock. */
  follow({ errorMs, offsetMs }: ClockReading): void {
    const aheadMs = Math.round(this.machine.nowMs() - this.monoMs() - offsetMs)
    if (Math.abs(aheadMs - this.#aheadMs) > errorMs + NOISE_MS) this.#aheadMs = zeroIfWithinTolerance(aheadMs)
  }

  markSettled(): void {
    if (!this.#isSettled) this.startedAheadMs = this.aheadMs - this.#jumpsMs
    this.#isSettled = true
  }

  /** Raises `startedAheadMs` if a slave's clock is further behind. Either may be wrong, so the earliest counts. */
  compareStart(otherMs: number): void {
    const aheadMs = zeroIfWithinTolerance(this.machine.nowMs() - this.#jumpsMs - otherMs)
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

/** Formats a clock offset, for example "90 s ahead of". */
export function clockOffsetText(aheadMs: number): string {
  return `${Math.round(Math.abs(aheadMs) / 1000)} s ${aheadMs > 0 ? 'ahead of' : 'behind'}`
}

function zeroIfWithinTolerance(aheadMs: number): number {
  return Math.abs(aheadMs) > CLOCK_TOLERANCE_MS ? aheadMs : 0
}
