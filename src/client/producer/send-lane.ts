/** Runs sends in order. Each one starts after the previous one has its response or has failed. */
export class SendLane {
  readonly #waiting: (() => Promise<void>)[] = []
  readonly #onIdle: () => void
  #isBusy = false

  /** @param onIdle called after the last send */
  constructor(onIdle: () => void) {
    this.#onIdle = onIdle
  }

  /** Queues a send behind the earlier ones. @param send must not reject */
  add(send: () => Promise<void>): void {
    this.#waiting.push(send)
    if (!this.#isBusy) void this.#run()
  }

  async #run(): Promise<void> {
    this.#isBusy = true
    for (let send = this.#waiting.shift(); send; send = this.#waiting.shift()) await send()
    this.#isBusy = false
    this.#onIdle()
  }
}
