import type { Clock, LocalTime, Timer } from '#ternmq/base/host.ts'
import type { SimulatedProcess } from './simulated-process.ts'

/**
 * The shared simulated time as seen by one process. Its wall clock can be set, and its timers do
 * not fire while the process is suspended or dead.
 */
export class ProcessClock implements Clock {
  /** Timers that have neither fired nor been cancelled. */
  timerCount = 0
  readonly #clock: Clock
  readonly #process: SimulatedProcess
  /** Offset of the wall clock. */
  #aheadMs: number

  constructor(clock: Clock, process: SimulatedProcess, aheadMs = 0) {
    this.#clock = clock
    this.#process = process
    this.#aheadMs = aheadMs
  }

  get aheadMs(): number {
    return this.#aheadMs
  }

  setAhead(aheadMs: number): void {
    this.#aheadMs = aheadMs
  }

  nowMs(): number {
    return this.#clock.nowMs() + this.#aheadMs
  }

  monoMs(): number {
    return this.#clock.monoMs()
  }

  after(delayMs: number, callback: () => void): Timer {
    let isPending = true
    this.timerCount++
    const timer = this.#clock.after(delayMs, () =>
      this.#process.run(() => {
        if (!isPending) return
        isPending = false
        this.timerCount--
        callback()
      }),
    )
    return {
      cancel: () => {
        if (isPending) this.timerCount--
        isPending = false
        timer.cancel()
      },
    }
  }

  endOfTurn(callback: () => void): void {
    this.#clock.endOfTurn(() => this.#process.run(callback))
  }

  localTime(epochMs: number): LocalTime {
    return this.#clock.localTime(epochMs)
  }
}
