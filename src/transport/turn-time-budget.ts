import type { Clock } from '../base/host.ts'

/** The time for handling requests in one turn. Storing their messages and sending responses takes about as long. */
export const REQUESTS_MS_MAX = 6

/** Extra time per turn for connections that have sent little, so that they need not wait for busy ones. */
const RESERVE_MS = 1

/** The first time slice of a waiting connection. Later slices are `SLICE_MS`. */
const FIRST_SLICE_MS = 0.1
const SLICE_MS = 1

/** A turn that used less time than this adds it to the next turn, which saves an end-of-turn callback to reset it. */
const CARRY_OVER_MS = 1

/** Deferred work. It stops after about `allowedMs`, and reports the time that it used with `spend`. */
type Work = (allowedMs: number) => void

/**
 * Limits the time that all connections together take in one event loop turn. Further work waits for later turns.
 * Connections with a few requests go before those that have had a time slice already, which are served round-robin.
 */
export class TurnTimeBudget {
  readonly #clock: Clock
  readonly #firstSliceQueue = new Set<Work>()
  readonly #laterSliceQueue = new Set<Work>()
  #spentMs = 0
  #reserveSpentMs = 0
  #isScheduled = false
  /** Whether work has waited for a whole turn. New work must not overtake it. */
  #isBehind = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** The time left for work that begins now. If it is not positive, the work must `wait`. */
  get leftMs(): number {
    return this.#isBehind ? 0 : REQUESTS_MS_MAX - this.#spentMs
  }

  /** What is left of this turn's extra time for connections with only one or two small requests. */
  get reserveMs(): number {
    return RESERVE_MS - this.#reserveSpentMs
  }

  spend(ms: number, isReserve = false): void {
    if (isReserve) this.#reserveSpentMs += ms
    this.#spentMs += ms
    if (this.#spentMs >= CARRY_OVER_MS) this.#schedule()
  }

  /** Runs the work once, at the end of this turn or of a later one. */
  wait(work: Work, hasHadTime: boolean): void {
    if (hasHadTime) this.#laterSliceQueue.add(work)
    else this.#firstSliceQueue.add(work)
    this.#schedule()
  }

  /** Runs work that cannot be split: now if there is time, or else after the work that waits. */
  run(callback: () => void): void {
    const work = (): void => {
      const beganMs = this.#clock.monoMs()
      callback()
      this.spend(this.#clock.monoMs() - beganMs)
    }
    if (this.leftMs > 0) work()
    else this.wait(work, true)
  }

  #schedule(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    this.#clock.endOfTurn(this.#endTurn)
  }

  readonly #endTurn = (): void => {
    try {
      this.#runQueue(this.#firstSliceQueue, FIRST_SLICE_MS)
      this.#runQueue(this.#laterSliceQueue, SLICE_MS)
    } finally {
      this.#spentMs = 0
      this.#reserveSpentMs = 0
      this.#isScheduled = false
      this.#isBehind = this.#firstSliceQueue.size + this.#laterSliceQueue.size > 0
      if (this.#isBehind) this.#schedule()
    }
  }

  /** Runs waiting work from one queue. The first item always runs, so that neither queue starves. */
  #runQueue(line: Set<Work>, sliceMs: number): void {
    for (const work of line) {
      line.delete(work)
      work(sliceMs)
      if (this.#spentMs >= REQUESTS_MS_MAX) return
    }
  }
}
