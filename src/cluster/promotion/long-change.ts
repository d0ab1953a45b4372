import type { Clock, Timer } from '../../base/host.ts'

/** A caller gets a response within this time, and asks again if the change is not finished. */
const WAIT_MS = 1500

/** How long a result is kept for a caller that asks again. */
const RESULT_MS = 5000

/** A change that can take longer than a request: callers ask again until it is finished. */
export class LongChange<Result> {
  readonly #clock: Clock
  #running: Promise<Result> | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * Waits for the change for a short time.
   * @param begin begins the change, unless it is under way
   * @returns undefined if it is not finished yet
   * @throws the error of the change
   */
  async result(begin: () => Promise<Result>): Promise<Result | undefined> {
    const running = this.#running ?? begin()
    this.#running = running
    const forget = (): void => {
      if (this.#running === running) this.#running = undefined
    }
    let timer: Timer | undefined
    const late = new Promise<'late'>((resolve) => {
      timer = this.#clock.after(WAIT_MS, () => resolve('late'))
    })
    try {
      const result = await Promise.race([running, late])
      if (result !== 'late') {
        forget()
        return result
      }
    } catch (error) {
      forget()
      throw error
    } finally {
      timer?.cancel()
    }
    const forgetLater = (): void => void this.#clock.after(RESULT_MS, forget)
    running.then(forgetLater, forgetLater)
    return undefined
  }
}
