import type { Clock } from './host.ts'
import type { Scope } from './scope.ts'

/** The interval over which the rates of queues, exchanges and sessions are measured, as in RabbitMQ. */
export const RATE_INTERVAL_MS = 5000

/** Numbers the intervals for any number of `RateCounter`s with one timer, which stops while they count nothing. */
export class RateIntervals {
  current = 0
  /** The length of the last complete interval. A busy event loop makes it longer. */
  seconds = 0
  readonly #clock: Clock
  readonly #scope: Scope
  #isUsed = false
  #isRunning = false

  constructor(clock: Clock, scope: Scope) {
    this.#clock = clock
    this.#scope = scope
  }

  /** Called for a counter's first event in the current interval. */
  use(): void {
    this.#isUsed = true
    if (!this.#isRunning) this.#begin()
  }

  #begin(): void {
    const startMs = this.#clock.monoMs()
    this.#isRunning = true
    this.#scope.after(RATE_INTERVAL_MS, () => {
      this.current++
      this.seconds = (this.#clock.monoMs() - startMs) / 1000
      this.#isRunning = false
      // Run one more interval, at whose end the rates fall to 0.
      if (this.#isUsed) this.#begin()
      this.#isUsed = false
    })
  }
}

/** Measures a rate. An event reads no clock, and nothing samples the counter, so there can be millions. */
export class RateCounter {
  readonly #intervals: RateIntervals
  /** The interval of the last event. `#count` belongs to it, and `#countBefore` to the one before. */
  #interval = -1
  #count = 0
  #countBefore = 0

  constructor(intervals: RateIntervals) {
    this.#intervals = intervals
  }

  /** Events per second in the last complete interval, rounded to hundredths. */
  get perSecond(): number {
    const count = this.#lastCount
    return count && Math.round((100 * count) / this.#intervals.seconds) / 100
  }

  add(): void {
    if (this.#interval !== this.#intervals.current) {
      this.#countBefore = this.#lastCount
      this.#count = 0
      this.#interval = this.#intervals.current
      this.#intervals.use()
    }
    this.#count++
  }

  get #lastCount(): number {
    const age = this.#intervals.current - this.#interval
    if (age === 0) return this.#countBefore
    return age === 1 ? this.#count : 0
  }
}
