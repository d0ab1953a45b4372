import type { Clock, Timer } from './host.ts'
import { StepRunner } from './steps.ts'

const NO_TIMER: Timer = { cancel: () => undefined }

/** Owns background work. `close` cancels all of it, and no new work starts afterwards. */
export class Scope {
  readonly #clock: Clock
  readonly #cancels = new Set<() => void>()
  #isClosed = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Whether `close` was called. Work that continues after an `await` must check this. */
  get isClosed(): boolean {
    return this.#isClosed
  }

  /** Like `Clock.after`, but the timer is cancelled when the scope closes. */
  after(delayMs: number, callback: () => void): Timer {
    if (this.#isClosed) return NO_TIMER
    const cancel = (): void => {
      this.#cancels.delete(cancel)
      timer.cancel()
    }
    const timer = this.#clock.after(delayMs, () => {
      this.#cancels.delete(cancel)
      callback()
    })
    this.#cancels.add(cancel)
    return { cancel }
  }

  /**
   * Repeats work, with a pause before each run. Asynchronous runs do not overlap.
   * @param work must handle its errors
   */
  every(pauseMs: number | (() => number), work: () => Promise<void> | void): void {
    const arm = (): void => {
      this.after(typeof pauseMs === 'number' ? pauseMs : pauseMs(), () => {
        const running = work()
        if (running) void running.finally(arm)
        else arm()
      })
    }
    arm()
  }

  /**
   * Waits for a time. The wait ends early when the scope closes.
   * @param until ends the wait early too, and passes on its error
   */
  async sleep(delayMs: number, until?: Promise<unknown>): Promise<void> {
    let wake = (): void => undefined
    const timer = this.after(delayMs, () => wake())
    try {
      await new Promise<void>((resolve, reject) => {
        wake = () => resolve()
        until?.then(wake, reject)
        this.onClose(wake)
      })
    } finally {
      timer.cancel()
      this.#cancels.delete(wake)
    }
  }

  /** Returns a `StepRunner` that stops when the scope closes. The scope references it until then. */
  runner(): StepRunner {
    const runner = new StepRunner(this.#clock)
    this.onClose(() => runner.stop())
    return runner
  }

  close(): void {
    this.#isClosed = true
    for (const cancel of this.#cancels) cancel()
    this.#cancels.clear()
  }

  /** Registers a callback for `close`. Calls it at once if the scope is closed already. */
  onClose(cancel: () => void): void {
    if (this.#isClosed) cancel()
    else this.#cancels.add(cancel)
  }
}
