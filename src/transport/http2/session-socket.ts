import { Duplex } from 'node:stream'

/** The connection of a session. */
export interface SocketOwner {
  /** Sends the bytes. Calls `done` when the session may write more. */
  write(bytes: Buffer, done: () => void): void
  /** Called when the session reads again. */
  resumed(): void
}

/** Stands for a socket, because `node:http2` accepts only Node.js streams. It buffers nothing. */
export class SessionSocket extends Duplex {
  readonly #owner: SocketOwner
  #isReading = false

  constructor(owner: SocketOwner) {
    super()
    this.#owner = owner
    this.on('resume', () => {
      this.#isReading = this.readableFlowing === true
      owner.resumed()
    })
    // a session that has ended in order would wait for its client to close
    this.on('finish', () => this.destroy())
  }

  /**
   * A session reads nothing until its last write is done. It then parses the rest of its last chunk, and must
   * not get another one from a handler meanwhile. So this is true only from the event `resume` on.
   */
  get isReading(): boolean {
    return this.#isReading
  }

  override pause(): this {
    this.#isReading = false
    return super.pause()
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
}
