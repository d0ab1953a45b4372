/** How many `/metrics` responses may wait for slow clients at once. Each holds a few megabytes. */
const STALLED_MAX = 4

/** The part of Node's `ServerResponse` that is needed. */
interface Response {
  readonly writableNeedDrain: boolean
  destroy(): void
  once(event: 'close', listener: () => void): unknown
}

/** Tracks unfinished `/metrics` responses, to limit the memory held for clients that do not read. */
export class ScrapeResponses {
  readonly #responses = new Set<Response>()

  /** Tracks a response. If too many responses wait for slow clients, closes the oldest of them. */
  add(response: Response): void {
    const stalled = [...this.#responses].filter(({ writableNeedDrain }) => writableNeedDrain)
    for (const each of stalled.slice(0, -STALLED_MAX)) each.destroy()
    this.#responses.add(response)
    response.once('close', () => this.#responses.delete(response))
  }

  close(): void {
    for (const response of this.#responses) response.destroy()
  }
}
