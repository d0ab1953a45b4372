/** Responses that may wait for their reader at the same time. Each keeps some megabytes. */
const STALLED_MAX = 4

/** The part of Node's `ServerResponse` that is needed. */
interface Response {
  readonly writableNeedDrain: boolean
  destroy(): void
  once(event: 'close', listener: () => void): unknown
}

/** The unfinished responses of `/metrics`. Limits the memory for clients that do not read theirs. */
export class Scrapers {
  readonly #responses = new Set<Response>()

  /** Adds a response, and closes the oldest ones that wait for their reader if these are too many. */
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
