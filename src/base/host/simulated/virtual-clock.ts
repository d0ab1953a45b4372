import assert from 'node:assert/strict'
import type { Clock, LocalTime, Timer } from '../../host.ts'
import { TimerQueue } from '../timer-queue.ts'

/** More turns than this at the same time indicate an endless loop of callbacks. */
const TURNS_MAX = 100_000

/**
 * A clock that advances only when a test requests it. Timers fire by time, then in order of
 * registration. All timers of the same time form one turn: promises settle after each timer, and
 * the end-of-turn callbacks run after the last one. Runs are reproducible as long as nothing real
 * is awaited. Resolution: one microsecond.
 */
export class VirtualClock implements Clock {
  #monoMs = 0
  #wallStartMs: number
  #sleptMs = 0
  readonly #timers = new TimerQueue()
  readonly #zoneOffsetMs: number
  #endOfTurnCallbacks: (() => void)[] = []
  #isAdvancing = false

  /**
   * @param startMs initial time of the wall clock
   * @param zoneOffsetMs difference of local time to UTC. Default: 0.
   */
  constructor(startMs: number, zoneOffsetMs = 0) {
    this.#wallStartMs = startMs
    this.#zoneOffsetMs = zoneOffsetMs
  }

  nowMs(): number {
    return Math.floor(this.#wallStartMs + this.#monoMs)
  }

  monoMs(): number {
    return this.#monoMs
  }

  sleptMs(): number {
    return this.#sleptMs
  }

  after(delayMs: number, callback: () => void): Timer {
    // rounding makes delays with the same sum end at the same time
    const atMs = Math.round((this.#monoMs + Math.max(0, delayMs)) * 1000) / 1000
    return this.#timers.add(atMs, callback)
  }

  endOfTurn(callback: () => void): void {
    this.#endOfTurnCallbacks.push(callback)
  }

  localTime(epochMs: number): LocalTime {
    const date = new Date(epochMs + this.#zoneOffsetMs)
    return {
      year: date.getUTCFullYear(),
      month: date.getUTCMonth() + 1,
      day: date.getUTCDate(),
      hour: date.getUTCHours(),
      minute: date.getUTCMinutes(),
      second: date.getUTCSeconds(),
      millisecond: date.getUTCMilliseconds(),
    }
  }

  /** Number of pending timers: 0 after a clean stop. */
  get timerCount(): number {
    return this.#timers.count
  }

  /** Sets the wall clock. Timers and the monotonic clock do not change. */
  setWallMs(nowMs: number): void {
    this.#wallStartMs = nowMs - this.#monoMs
  }

  /** Lets time pass without running timers, as for a paused process. Timers that become due fire late. */
  pass(delayMs: number): void {
    this.#monoMs += delayMs
  }

  /** Suspends the machine: the wall clock advances, the monotonic clock does not. */
  sleep(ms: number): void {
    this.#wallStartMs += ms
    this.#sleptMs += ms
  }

  /** Runs promises and end-of-turn callbacks until none are left, without advancing the time. */
  async settle(): Promise<void> {
    await this.#drive(Number.NEGATIVE_INFINITY, () => false)
  }

  /**
   * Advances the time by `delayMs` and fires the timers that become due.
   * @throws the error of a timer or end-of-turn callback; the remaining ones stay pending
   */
  async advance(delayMs: number): Promise<void> {
    const endMs = this.#monoMs + delayMs
    await this.#drive(endMs, () => false)
    this.#monoMs = endMs
  }

  /**
   * Advances the time from timer to timer until `done()` is true.
   * @returns false if `withinMs` has passed, or no timer was left, before that
   */
  async advanceUntil(done: () => boolean, withinMs: number): Promise<boolean> {
    await this.#drive(this.#monoMs + withinMs, done)
    return done()
  }

  /**
   * Advances the time until a promise is settled.
   * @returns the value of the promise
   * @throws the error of the promise; an error if it is not settled within `withinMs` or no timer
   *   is left that could settle it
   */
  async advanceUntilSettled<Value>(promise: Promise<Value>, withinMs: number): Promise<Value> {
    let isSettled = false
    const settled = promise.finally(() => {
      isSettled = true
    })
    settled.catch(() => undefined)
    await this.advanceUntil(() => isSettled, withinMs)
    if (!isSettled) throw new Error(`not settled within ${withinMs} ms`)
    return settled
  }

  /** Resolves once all promise callbacks that a timer has triggered have run. */
  protected afterPromises(): Promise<void> {
    return microtasks()
  }

  /** Completes pending work, then advances from timer to timer up to `endMs`, or until `done()` is true. */
  async #drive(endMs: number, done: () => boolean): Promise<void> {
    assert(!this.#isAdvancing, 'the virtual clock is already being advanced')
    this.#isAdvancing = true
    try {
      await microtasks()
      await this.#endTurns()
      while (!done() && this.#timers.nextAtMs <= endMs) {
        const instantMs = this.#timers.nextAtMs
        this.#monoMs = Math.max(this.#monoMs, instantMs)
        // timers that these callbacks add for the same time belong to the next turn
        const { sequence } = this.#timers
        let fire = this.#timers.takeDueCallback(instantMs, sequence)
        while (fire) {
          fire()
          await this.afterPromises()
          fire = this.#timers.takeDueCallback(instantMs, sequence)
        }
        if (this.#endOfTurnCallbacks.length > 0) await this.#endTurns()
      }
    } finally {
      this.#isAdvancing = false
    }
  }

  /** Runs end-of-turn callbacks, and those that they add, until none are left. */
  async #endTurns(): Promise<void> {
    for (let turn = 0; this.#endOfTurnCallbacks.length > 0; turn++) {
      if (turn === TURNS_MAX) {
        throw new Error(`the virtual clock still has work after ${TURNS_MAX} turns at the same time`)
      }
      for (let left = this.#endOfTurnCallbacks.length; left > 0; left--) this.#endOfTurnCallbacks.shift()?.()
      await this.afterPromises()
    }
  }
}

/** Waits for a real turn of the event loop, after which all promises that can settle have settled. */
function microtasks(): Promise<void> {
  return new Promise((resolve) => {
    setImmediate(resolve)
  })
}
