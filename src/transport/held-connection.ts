import type { Clock, Connection, ConnectionEvents } from '../base/host.ts'
import { WrappedConnection } from './wrapped-connection.ts'

/** A connection whose owner is not known yet. The socket is started at once, but stays paused until `start`. */
export class HeldConnection extends WrappedConnection {
  readonly #clock: Clock
  #events: ConnectionEvents | undefined
  /** The chunks that arrived before the initial pause took effect. */
  readonly #earlyChunks: Buffer[] = []
  #isPaused = false
  #isClosed = false
  #error: Error | undefined

  constructor(inner: Connection, clock: Clock) {
    super(inner)
    this.#clock = clock
    inner.start({
      data: (chunk) => {
        if (this.#events && this.#earlyChunks.length === 0) this.#events.data(chunk)
        else this.#earlyChunks.push(Buffer.from(chunk))
      },
      drained: () => this.#events?.drained(),
      closed: (error) => {
        this.#isClosed = true
        this.#error = error
        this.#events?.closed(error)
      },
    })
    inner.pause()
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** Sets the owner's event handlers and begins to deliver data. No handler is called synchronously. */
  override start(events: ConnectionEvents): void {
    if (!this.#isClosed) this.#events = events
    this.#clock.after(0, () => {
      if (this.#earlyChunks.length > 0 && !this.#isClosed)
        events.data(Buffer.concat(this.#earlyChunks.splice(0)))
      if (!this.#events) events.closed(this.#error)
      else if (!this.#isPaused) this.inner.resume()
    })
  }

  override pause(): void {
    this.#isPaused = true
    this.inner.pause()
  }

  override resume(): void {
    this.#isPaused = false
    this.inner.resume()
  }
}
