import { Duplex } from 'node:stream'

/** The connection of a session. */
export interface SocketOwner {
  /** Sends the bytes. Calls `done` when the session may write more. */
  write(bytes: Buffer, done: () => void): void
  /** Called when the session reads again. */
  resumed(): void
  /** Called when the session has written its last bytes. */
  ended(): void
}

/** Stands for a socket, because `node:http2` accepts only streams of Node.js. It buffers nothing. */
export class SessionSocket extends Duplex {
  readonly #owner: SocketOwner

  constructor(owner: SocketOwner) {
    super()
    this.#owner = owner
    this.on('resume', () => owner.resumed())
  }

  /** A session reads nothing until its last write is done. */
  get isReading(): boolean {
    return this.readableFlowing === true
  }

  /** Passes bytes to the session, which must be reading. It copies them. */
  feed(bytes: Buffer): void {
    this.emit('data', bytes)
  }

  override _read(): void {}

  /** A session writes each frame by itself, and waits for all. It needs no buffer here, which would be slow. */
  override write(bytes: Buffer, done?: unknown): boolean {
    this.#owner.write(bytes, done as () => void)
    return true
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#owner.ended()
    done(error)
  }
}
