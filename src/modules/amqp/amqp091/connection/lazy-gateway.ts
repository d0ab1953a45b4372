import type { Gateway } from '../../../contract/gateway.ts'

/** A second gateway at the same port, whose code is loaded for its first client. */
export class LazyGateway {
  running: Gateway | undefined
  readonly #load: () => Promise<() => Gateway>
  #isClosed = false

  constructor(load: () => Promise<() => Gateway>) {
    this.#load = load
  }

  /** Calls back with the gateway, unless `drain` was called. */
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
