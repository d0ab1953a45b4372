/** Runs asynchronous work one call after the other. Work begins at once if none is under way. */
export class Mutex {
  #running: Promise<void> | undefined

  get isLocked(): boolean {
    return this.#running !== undefined
  }

  async run<Result>(work: () => Promise<Result>): Promise<Result> {
    while (this.#running) await this.#running
    const result = work()
    const unlock = (): void => {
      this.#running = undefined
    }
    this.#running = result.then(unlock, unlock)
    return result
  }
}
