import type { Clock, LocalTime, Timer } from '../../host.ts'
import { RealClock } from '../real/real-clock.ts'
import { TimerQueue } from '../timer-queue.ts'

/**
 * The clock of the machine, which a test can also advance. Otherwise time passes normally, so that
 * programs with a clock of their own (an official client in another process) do not wait forever.
 */
export class AdvanceableClock implements Clock {
  readonly #real = new RealClock()
  readonly #timers = new TimerQueue()
  #aheadMs = 0
  #realTimer: Timer | undefined
  #realTimerAtMs = Number.POSITIVE_INFINITY
  #turnEndCount = 0
  #isAdvancing = false

  nowMs(): number {
    return Math.floor(this.#real.nowMs() + this.#aheadMs)
  }

  monoMs(): number {
    return this.#real.monoMs() + this.#aheadMs
  }

  sleptMs(): number {
    return this.#real.sleptMs()
  }

  after(delayMs: number, callback: () => void): Timer {
    const timer = this.#timers.add(this.monoMs() + delayMs, callback)
    this.#arm()
    return timer
  }

  endOfTurn(callback: () => void): void {
    this.#turnEndCount++
    this.#real.endOfTurn(() => {
      this.#turnEndCount--
      callback()
    })
  }

  localTime(epochMs: number): LocalTime {
    return this.#real.localTime(epochMs)
  }

  /** Whether end-of-turn callbacks are pending. */
  get hasEndOfTurnCallbacks(): boolean {
    return this.#turnEndCount > 0
  }

  /** Number of pending timers. */
  get timerCount(): number {
    return this.#timers.count
  }

  /**
   * Advances the time by `delayMs`, from timer to timer.
   * @param settled waits until all work at the current time is done
   * @throws the error of a timer callback; the remaining timers stay pending
   */
  async advance(delayMs: number, settled: () => Promise<void>): Promise<void> {
    if (this.#isAdvancing) throw new Error('the clock is already being advanced')
    this.#isAdvancing = true
    try {
      const endMs = this.monoMs() + delayMs
      await settled()
      while (this.#timers.nextAtMs <= endMs) {
        this.#aheadMs += Math.max(0, this.#timers.nextAtMs - this.monoMs())
        this.#fireDue()
        await settled()
      }
      this.#aheadMs += Math.max(0, endMs - this.monoMs())
    } finally {
      this.#isAdvancing = false
      this.#arm()
    }
  }

  /** Removes all timers, so that this clock does not keep the process running. */
  stop(): void {
    this.#timers.clear()
    this.#arm()
  }

  #fireDue(): void {
    const nowMs = this.monoMs()
    // timers added by these callbacks belong to the next turn
    const { sequence } = this.#timers
    let fire = this.#timers.takeDueCallback(nowMs, sequence)
    while (fire) {
      fire()
      fire = this.#timers.takeDueCallback(nowMs, sequence)
    }
  }

  /** Sets a real timer for the next timer of this clock. */
  #arm(): void {
    const atMs = this.#timers.nextAtMs
    if (this.#isAdvancing || atMs === this.#realTimerAtMs) return
    this.#realTimer?.cancel()
    this.#realTimerAtMs = atMs
    this.#realTimer = Number.isFinite(atMs)
      ? this.#real.after(Math.max(0, atMs - this.monoMs()), this.#onRealTimer)
      : undefined
  }

  readonly #onRealTimer = (): void => {
    this.#realTimerAtMs = Number.POSITIVE_INFINITY
    if (this.#isAdvancing) return
    try {
      this.#fireDue()
    } finally {
      this.#arm()
    }
  }
}
