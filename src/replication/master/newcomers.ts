/** Time for the first messages. A RocketMQ slave can take 5 s to report where it begins. */
const HANDSHAKE_MS_MAX = 10_000

/** Maximum number of connections that are not accepted as slaves yet. */
const NEWCOMERS_MAX = 100

interface Newcomer {
  destroy(): void
}

/**
 * Connections that are not accepted as slaves yet. Anyone can open them, so their time and number
 * are limited. Slaves need milliseconds, so the oldest connection is closed first.
 */
export class Newcomers<Link extends Newcomer> {
  /** Time of each connection, oldest first. */
  readonly #since = new Map<Link, number>()

  add(link: Link, nowMs: number): void {
    this.#since.set(link, nowMs)
    const [oldest] = this.#since.keys()
    if (this.#since.size > NEWCOMERS_MAX && oldest) this.#drop(oldest)
  }

  /** Called when the connection is accepted or closed. */
  delete(link: Link): void {
    this.#since.delete(link)
  }

  /** Closes connections that have waited too long. */
  tick(nowMs: number): void {
    for (const [link, sinceMs] of [...this.#since]) {
      if (nowMs - sinceMs < HANDSHAKE_MS_MAX) return
      this.#drop(link)
    }
  }

  #drop(link: Link): void {
    this.#since.delete(link)
    link.destroy()
  }
}
