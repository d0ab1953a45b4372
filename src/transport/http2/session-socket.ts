import { Duplex } from 'node:stream'

/** The connection of a session. */
export interface SocketOwner {
  /** Sends the bytes. Calls `done` when the session may write more. */
  write(chunks: readonly { readonly chunk: Buffer }[], done: () => void): void
  /** Called when the session reads again. */
  resumed(): void
  /** Called when the session has written its last bytes. */
  ended(): void
}

/** Stands for a socket, because `node:http2` accepts only streams of Node.js. It buffers no input. */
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

  override _writev(chunks: { chunk: Buffer }[], done: () => void): void {
    this.#owner.write(chunks, done)
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#owner.ended()
    done(error)
  }
}
