import type { Clock, LocalTime, Timer } from './host.ts'

/** Smaller changes of the wall clock are adjustments (NTP) and ignored. Durations may be wrong by as much. */
const STEP_MS = 20

/** If the offset between wall and monotonic clock changes by more, it is measured again to rule out a bad reading. */
const REMEASURE_MS = 2

/** Accuracy with which the system reports how long it was suspended. */
const SLEEP_PRECISION_MS = 2000

/**
 * Maximum attempts to read both clocks together. If the process loses its CPU core between the two
 * readings, the wait looks like a clock change.
 */
const READINGS_MAX = 10

/**
 * Detects, whenever it is read, that the machine's wall clock was set. Durations are stored as
 * wall-clock times (start or end). Listeners shift these times when the clock is set, so that the
 * durations stay the same. Readings within a few milliseconds of each other are not compared.
 */
export class WatchedClock implements Clock {
  readonly #clock: Clock
  readonly #listeners: ((byMs: number) => void)[] = []
  #lastMs: number
  /** Wall clock at the last comparison, and its difference to the monotonic clock. */
  #comparedMs: number
  #offsetMs: number
  #sleptMs: number

  constructor(clock: Clock) {
    this.#clock = clock
    this.#lastMs = clock.nowMs()
    this.#comparedMs = this.#lastMs
    this.#offsetMs = this.#offset()
    this.#sleptMs = this.sleptMs()
  }

  /**
   * Calls `listener` when the wall clock was set, before the new time is returned. `byMs` is
   * negative if the clock was set back.
   */
  onSet(listener: (byMs: number) => void): void {
    this.#listeners.push(listener)
  }

  nowMs(): number {
    const nowMs = this.#clock.nowMs()
    if (nowMs < this.#lastMs || nowMs - this.#comparedMs >= STEP_MS) return this.#compare(nowMs)
    this.#lastMs = nowMs
    return nowMs
  }

  monoMs(): number {
    return this.#clock.monoMs()
  }

  sleptMs(): number {
    return this.#clock.sleptMs?.() ?? 0
  }

  after(delayMs: number, callback: () => void): Timer {
    return this.#clock.after(delayMs, callback)
  }

  endOfTurn(callback: () => void): void {
    this.#clock.endOfTurn(callback)
  }

  localTime(epochMs: number): LocalTime {
    return this.#clock.localTime(epochMs)
  }

  #compare(nowMs: number): number {
    let offsetMs = nowMs - this.#clock.monoMs()
    if (Math.abs(offsetMs - this.#offsetMs) >= REMEASURE_MS) offsetMs = this.#offset()
    const byMs = Math.round(offsetMs - this.#offsetMs)
    this.#offsetMs = offsetMs
    this.#lastMs = nowMs
    this.#comparedMs = nowMs
    if (Math.abs(byMs) >= STEP_MS) this.#changed(byMs)
    return nowMs
  }

  /** Notifies the listeners of a clock change, less the time for which the machine was suspended. */
  #changed(byMs: number): void {
    const sleptMs = this.sleptMs()
    const napMs = sleptMs - this.#sleptMs
    this.#sleptMs = sleptMs
    const hasSlept = napMs >= SLEEP_PRECISION_MS
    const setMs = hasSlept ? Math.round(byMs - napMs) : byMs
    if (hasSlept && Math.abs(setMs) < SLEEP_PRECISION_MS) return
    for (const listener of this.#listeners) listener(setMs)
  }

  /** Difference between wall clock and monotonic clock, from the fastest of several readings. */
  #offset(): number {
    let offsetMs = 0
    let quickestMs = Number.POSITIVE_INFINITY
    for (let reading = 0; reading < READINGS_MAX && quickestMs >= 1; reading++) {
      const beforeMs = this.#clock.monoMs()
      const nowMs = this.#clock.nowMs()
      const tookMs = this.#clock.monoMs() - beforeMs
      if (tookMs >= quickestMs) continue
      quickestMs = tookMs
      offsetMs = nowMs - beforeMs
    }
    return offsetMs
  }
}
