import type { Connection, Timer } from '../base/host.ts'
import { PeerConnection } from './peer-connection.ts'
import type { PeerLink, PeerParts } from './peer-link.ts'

/** The time for one side to read the remaining bytes after the other side has closed. */
const LINGER_MS_MAX = 5000

/**
 * Proxies bytes between a client and a server, unchanged. Each side is read only as fast as the other one reads, within
 * the shared memory budget. When one side closes, so does the other.
 */
export class Pipe {
  readonly #ends: readonly PipeEnd[]
  readonly #parts: PeerParts
  #timer: Timer | undefined

  /**
   * @param link the client's link. Its `onClosed` is called when both sides are closed
   * @param onHalfClosed called when one side has closed. It must lead to a call of `end`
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
    this.#timer = this.#parts.clock.after(LINGER_MS_MAX, () => {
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

  /** @param client undefined for the client's end of the pipe; for the server's end, the client's end just created */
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

  /** Only the client side can count as stalled, because the server may delay reading until it has memory. */
  protected override waitsForPeer(): boolean {
    return !this.#isServer && super.waitsForPeer()
  }

  protected override get partialRequestBytes(): number {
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
