import type { Clock, Timer } from '../../base/host.ts'

/**
 * Lets one loop sleep until `wake` is called or a timeout is reached. If `wake` is called earlier,
 * the next `sleep` returns at once.
 */
export class Wakeup {
  readonly #clock: Clock
  #isAwake = false
  #resolve: (() => void) | undefined
  #timer: Timer | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** @param delayMs timeout in milliseconds. Default: none. */
  sleep(delayMs?: number): Promise<void> {
    if (this.#isAwake) {
      this.#isAwake = false
      return Promise.resolve()
    }
    return new Promise((resolve) => {
      this.#resolve = resolve
      if (delayMs !== undefined) this.#timer = this.#clock.after(delayMs, this.#endSleep)
    })
  }

  wake(): void {
    if (this.#resolve) this.#endSleep()
    else this.#isAwake = true
  }

  readonly #endSleep = (): void => {
    this.#timer?.cancel()
    this.#timer = undefined
    const resolve = this.#resolve
    this.#resolve = undefined
    resolve?.()
  }
}
