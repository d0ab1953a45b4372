import { connect, type Socket } from 'node:net'

/** A loopback connection on which a load writes many frames at once, and waits only when it must. */
export abstract class RawSocket {
  /** The first refusal. All later waits fail with it. */
  refusal: string | undefined
  deliveredCount = 0
  readonly socket: Socket
  protected repliedCount = 0
  #askedCount = 0
  readonly #waiting = new Set<() => void>()

  constructor(port: number) {
    this.socket = connect({ host: '127.0.0.1', port, noDelay: true })
    this.socket.on('data', (chunk: Buffer) => {
      try {
        this.read(chunk)
      } catch (error) {
        this.refuse(`the client cannot read a frame: ${error}`)
        this.close()
      }
      this.#changed()
    })
    this.socket.on('error', (error) => this.refuse(`the connection has failed: ${error.message}`))
    this.socket.on('close', () => this.refuse('the connection is closed'))
  }

  write(...frames: Buffer[]): void {
    this.socket.write(frames.length === 1 && frames[0] ? frames[0] : Buffer.concat(frames))
  }

  /** Writes all frames at once, and waits for their replies. */
  ask(frames: readonly Buffer[], replyCount = frames.length): Promise<void> {
    this.#askedCount += replyCount
    const count = this.#askedCount
    this.write(Buffer.concat(frames))
    return this.until(() => this.repliedCount >= count)
  }

  /** @throws Error with the words of the broker, if it has refused a request or closed the connection */
  until(isDone: () => boolean): Promise<void> {
    return new Promise((resolve, reject) => {
      const check = (): void => {
        if (this.refusal !== undefined) reject(new Error(this.refusal))
        else if (isDone()) resolve()
        else return
        this.#waiting.delete(check)
      }
      this.#waiting.add(check)
      check()
    })
  }

  close(): void {
    this.socket.destroy()
  }

  protected refuse(text: string): void {
    this.refusal ??= text
    this.#changed()
  }

  protected abstract read(chunk: Buffer): void

  #changed(): void {
    for (const check of this.#waiting) check()
  }
}
