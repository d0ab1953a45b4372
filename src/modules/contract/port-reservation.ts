import type { Listener, Net } from '../../base/host.ts'

/**
 * Reserves the broker's port before the store opens, because message ids contain the port. A port that the OS chose
 * stays bound until the broker listens, so no other process can get it.
 */
export class PortReservation {
  #placeholderListener: Listener | undefined

  /** Returns `port`, or reserves a free one if it is 0. */
  async reserve(net: Net, host: string, port: number): Promise<number> {
    if (port !== 0) return port
    this.#placeholderListener ??= await net.listen({ host, port }, (connection) => connection.destroy())
    return this.#placeholderListener.endpoint.port
  }

  /** Frees the reserved port. Called right before the broker listens, and when it stops. */
  async release(): Promise<void> {
    const holder = this.#placeholderListener
    this.#placeholderListener = undefined
    await holder?.close()
  }
}
