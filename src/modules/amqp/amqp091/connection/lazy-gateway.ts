import type { Gateway } from '../../../contract/gateway.ts'

/** A second gateway on the same port, whose code is loaded when its first client connects. */
export class LazyGateway {
  running: Gateway | undefined
  readonly #load: () => Promise<() => Gateway>
  #isClosed = false

  constructor(load: () => Promise<() => Gateway>) {
    this.#load = load
  }

  /** Loads the gateway and passes it to the callback, unless `drain` was called. */
  async use(callback: (gateway: Gateway) => void): Promise<void> {
    const create = await this.#load()
    if (this.#isClosed) return
    this.running ??= create()
    callback(this.running)
  }

  async drain(): Promise<void> {
    this.#isClosed = true
    await this.running?.drain()
  }
}
