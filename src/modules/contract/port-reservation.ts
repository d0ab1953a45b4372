import type { Listener, Net } from '../../base/host.ts'

/**
 * The port of a broker. Message ids contain it, so it must be known before the store opens. A port that the
 * system has chosen is kept meanwhile: the system could give it to another process.
 */
export class PortReservation {
  #holder: Listener | undefined

  /** Returns `port`, or reserves a free one if it is 0. */
  async take(net: Net, host: string, port: number): Promise<number> {
    if (port !== 0) return port
    this.#holder ??= await net.listen({ host, port }, (connection) => connection.destroy())
    return this.#holder.endpoint.port
  }

  /** Called right before the broker listens, and when it stops. */
  async release(): Promise<void> {
    const holder = this.#holder
    this.#holder = undefined
    await holder?.close()
  }
}
