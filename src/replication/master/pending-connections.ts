/** Handshake timeout. A RocketMQ slave can take 5 s to report its start offset. */
const HANDSHAKE_MS_MAX = 10_000

/** Maximum number of connections with an unfinished handshake. */
const PENDING_CONNECTIONS_MAX = 100

interface PendingConnection {
  destroy(): void
}

/**
 * Connections with an unfinished handshake. Anyone can open them, so their lifetime and number are limited. Real slaves
 * need only milliseconds, so the oldest connection is closed first.
 */
export class PendingConnections<Link extends PendingConnection> {
  /** When each connection was opened, oldest first. */
  readonly #openedMs = new Map<Link, number>()

  add(link: Link, nowMs: number): void {
    this.#openedMs.set(link, nowMs)
    const [oldest] = this.#openedMs.keys()
    if (this.#openedMs.size > PENDING_CONNECTIONS_MAX && oldest) this.#drop(oldest)
  }

  /** Called when the connection is accepted or closed. */
  delete(link: Link): void {
    this.#openedMs.delete(link)
  }

  /** Closes connections that have waited too long. */
  tick(nowMs: number): void {
    for (const [link, sinceMs] of [...this.#openedMs]) {
      if (nowMs - sinceMs < HANDSHAKE_MS_MAX) return
      this.#drop(link)
    }
  }

  #drop(link: Link): void {
    this.#openedMs.delete(link)
    link.destroy()
  }
}
