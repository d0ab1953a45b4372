import type { Clock, Connection } from '../../base/host.ts'
import { HeldConnection } from '../../transport/held-connection.ts'

/** After this time, a client is better off with another broker. */
const WAIT_MS_MAX = 2000

/** Limit of waiting connections, which do not count in the process's budget yet. */
const COUNT_MAX = 64

/** Connections that arrive while the broker starts. They are not read, so the calls of their clients wait. */
export class WaitingConnections {
  readonly #clock: Clock
  /** With the time of their arrival. */
  readonly #held = new Map<HeldConnection, number>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  add(connection: Connection): void {
    if (this.#held.size >= COUNT_MAX) connection.destroy()
    else this.#held.set(new HeldConnection(connection, this.#clock), this.#clock.monoMs())
  }

  takeAll(): Connection[] {
    const all = [...this.#held.keys()]
    this.#held.clear()
    return all
  }

  /** Closes those that have waited for too long. */
  tick(): void {
    for (const [connection, sinceMs] of this.#held) {
      if (this.#clock.monoMs() - sinceMs < WAIT_MS_MAX) return
      this.#held.delete(connection)
      connection.destroy()
    }
  }
}
