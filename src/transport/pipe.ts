import type { Connection, Timer } from '../base/host.ts'
import { PeerConnection } from './peer-connection.ts'
import type { PeerLink, PeerParts } from './peer-link.ts'

/** Time for one side to read the rest after the other has closed. */
const REST_MS_MAX = 5000

/**
 * Passes the bytes of a client to a server and back, unchanged. Each side is read only as fast as the other one
 * reads, within the memory of all connections. When one side closes, the other follows.
 */
export class Pipe {
  readonly #ends: readonly PipeEnd[]
  readonly #parts: PeerParts
  #timer: Timer | undefined

  /**
   * @param link of the client. Its `onClosed` is called when both sides are closed
   * @param onHalfClosed must lead to a call of `end`
   */
  constructor(link: PeerLink, server: Connection, onHalfClosed: () => void) {
    this.#parts = link
    const onClosed = (): void => {
      if (this.#isClosed) {
        this.#timer?.cancel()
        link.onClosed()
      } else if (!this.#timer) onHalfClosed()
    }
    const client = new PipeEnd({ ...link, onClosed }, undefined)
    this.#ends = [client, new PipeEnd({ ...link, connection: server, onClosed }, client)]
  }

  /** Sends what has been received, then closes. */
  end(): void {
    if (this.#timer || this.#isClosed) return
    this.#timer = this.#parts.clock.after(REST_MS_MAX, () => {
      for (const end of this.#ends) end.destroy()
    })
    for (const end of this.#ends) end.end()
  }

  get #isClosed(): boolean {
    return this.#ends.every(({ isClosed }) => isClosed)
  }
}

class PipeEnd extends PeerConnection {
  #other: PipeEnd
  readonly #isServer: boolean
  #waitsForOther = false

  /** @param client undefined for the side of the client, whose server must follow at once */
  constructor(link: PeerLink, client: PipeEnd | undefined) {
    super(link)
    this.#isServer = client !== undefined
    this.#other = client ?? this
    this.#other.#other = this
    this.start()
  }

  /** Backpressure: input goes to the other side, so reading pauses while that side does not read. */
  override isBackedUp(bytesMax?: number): boolean {
    const other = this.#other
    if (other.isClosed || !other.#hasUnread(bytesMax)) return false
    if (!this.#waitsForOther) other.whenWritten(this.#otherHasRead)
    this.#waitsForOther = true
    return true
  }

  /** The server is not stalled if it lets a large request wait for its own memory. */
  protected override waitsForPeer(): boolean {
    return !this.#isServer && super.waitsForPeer()
  }

  protected override get restBytes(): number {
    return 0
  }

  protected override received(chunk: Buffer): void {
    const other = this.#other
    if (other.isClosed) return
    other.output.append(chunk)
    other.markDirty()
  }

  protected override handleNext(): boolean {
    return false
  }

  #hasUnread(bytesMax: number | undefined): boolean {
    return super.isBackedUp(bytesMax)
  }

  readonly #otherHasRead = (): void => {
    this.#waitsForOther = false
    this.wake()
  }
}
