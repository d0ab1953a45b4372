import type { Connection, ConnectionEvents, Endpoint, Listener, Net } from '#ternmq/base/host.ts'

const HERE: Endpoint = { host: '127.0.0.1', port: 1 }

/**
 * A connection within the process. Data passed to `feed` arrives at once, unless it is paused; data written by the
 * broker goes to `onWrite`.
 */
export class LoopConnection implements Connection {
  readonly local = HERE
  readonly remote = HERE
  readonly bufferedBytes = 0
  /** The bytes are valid only during the call. */
  onWrite: (bytes: Buffer) => void = () => undefined
  #events: ConnectionEvents | undefined

  /** Whether the broker has not handled all that was fed. */
  isPaused = false
  readonly #waiting: Buffer[] = []

  feed(chunk: Buffer): void {
    if (this.isPaused || !this.#events) this.#waiting.push(chunk)
    else this.#events.data(chunk)
  }

  start(events: ConnectionEvents): void {
    this.#events = events
    // a gateway can load its code after the first bytes have arrived
    queueMicrotask(() => this.#deliver())
  }

  write(bytes: Buffer): boolean {
    this.onWrite(bytes)
    return true
  }

  pause(): void {
    this.isPaused = true
  }

  resume(): void {
    this.isPaused = false
    this.#deliver()
  }

  #deliver(): void {
    while (this.#events && !this.isPaused && this.#waiting.length > 0)
      this.#events.data(this.#waiting.shift() as Buffer)
  }

  end(): void {
    this.destroy()
  }

  destroy(): void {
    const events = this.#events
    this.#events = undefined
    events?.closed(undefined)
  }
}

/** A network of in-process connections, so that only the broker is measured and not the kernel. */
export class LoopNet implements Net {
  readonly #listeners = new Map<number, (connection: Connection) => void>()

  async listen({ port }: Endpoint, onConnection: (connection: Connection) => void): Promise<Listener> {
    this.#listeners.set(port, onConnection)
    return { endpoint: HERE, close: async () => undefined }
  }

  async connect(): Promise<Connection> {
    throw new Error('connecting is not supported')
  }

  secured(): Net {
    return this
  }

  /** Connects to the listener of a port. */
  open(port: number): LoopConnection {
    const connection = new LoopConnection()
    this.#listeners.get(port)?.(connection)
    return connection
  }
}
