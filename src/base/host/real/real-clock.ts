import { uptime } from 'node:os'
import type { Clock, LocalTime, Timer } from '../../host.ts'

/** Maximum delay of a Node.js timer. Longer delays would fire immediately. */
const TIMER_MS_MAX = 2_147_483_647

/** The machine's clock. Its timers never fire early, unlike those of Node.js (by a fraction of a millisecond). */
export class RealClock implements Clock {
  #endOfTurnCallbacks: (() => void)[] = []
  #isTurnEndScheduled = false

  nowMs(): number {
    return Date.now()
  }

  monoMs(): number {
    return performance.now()
  }

  sleptMs(): number {
    try {
      return uptime() * 1000 - performance.now()
    } catch {
      // a sandbox may hide the uptime: a suspension then looks like a change of the wall clock
      return 0
    }
  }

  after(delayMs: number, callback: () => void): Timer {
    const dueMs = performance.now() + delayMs
    let timeout: NodeJS.Timeout | undefined
    const arm = (remainingMs: number): void => {
      timeout = setTimeout(
        () => {
          const restMs = dueMs - performance.now()
          if (restMs > 0) arm(restMs)
          else callback()
        },
        Math.min(Math.ceil(remainingMs), TIMER_MS_MAX),
      )
    }
    arm(delayMs)
    return { cancel: () => clearTimeout(timeout) }
  }

  endOfTurn(callback: () => void): void {
    this.#endOfTurnCallbacks.push(callback)
    this.#scheduleTurnEnd()
  }

  localTime(epochMs: number): LocalTime {
    const date = new Date(epochMs)
    return {
      year: date.getFullYear(),
      month: date.getMonth() + 1,
      day: date.getDate(),
      hour: date.getHours(),
      minute: date.getMinutes(),
      second: date.getSeconds(),
      millisecond: date.getMilliseconds(),
    }
  }

  #scheduleTurnEnd(): void {
    if (this.#isTurnEndScheduled) return
    this.#isTurnEndScheduled = true
    setImmediate(this.#runEndOfTurn)
  }

  readonly #runEndOfTurn = (): void => {
    const callbacks = this.#endOfTurnCallbacks
    this.#endOfTurnCallbacks = []
    this.#isTurnEndScheduled = false
    let done = 0
    try {
      for (const callback of callbacks) {
        done++
        callback()
      }
    } finally {
      // if a callback throws, the remaining ones run in the next turn
      if (done < callbacks.length) {
        this.#endOfTurnCallbacks = callbacks.slice(done).concat(this.#endOfTurnCallbacks)
        this.#scheduleTurnEnd()
      }
    }
  }
}
