import { FrameReader } from '../../../../protocol/frame/frame.ts'
import { HeaderScan } from '../../../../protocol/frame/header-scan.ts'
import { CLIENT_LIMITS } from '../../../../remoting/remoting-connection.ts'
import { PeerConnection } from '../../../../transport/peer-connection.ts'
import type { PeerLink } from '../../../../transport/peer-link.ts'

const scan = new HeaderScan()

/** The connection on which a Raft member forwards one client's frames to the leader, unchanged. */
export class Upstream extends PeerConnection {
  readonly #reader = new FrameReader(CLIENT_LIMITS.frameLengthMax, CLIENT_LIMITS.headerBytesMax, this.input)
  readonly #client: PeerConnection
  #waitsForClient = false
  readonly #onFrame: (header: HeaderScan, frame: Buffer) => void

  /** @param onFrame called for each frame from the leader; the frame is valid only during the call */
  constructor(link: PeerLink, client: PeerConnection, onFrame: (header: HeaderScan, frame: Buffer) => void) {
    super(link)
    this.#client = client
    this.#onFrame = onFrame
    this.start()
  }

  send(frame: Buffer): void {
    this.output.append(frame)
    this.markDirty()
  }

  /** Backpressure: input goes to the client, so reading pauses while the client does not read. */
  override isBackedUp(bytesMax?: number): boolean {
    if (this.#client.isClosed || !this.#client.isBackedUp(bytesMax)) return false
    if (!this.#waitsForClient) this.#client.whenWritten(this.#clientHasRead)
    this.#waitsForClient = true
    return true
  }

  /** Disables stall detection: the leader may be delaying a large request until it has memory for it. */
  protected override waitsForPeer(): boolean {
    return false
  }

  readonly #clientHasRead = (): void => {
    this.#waitsForClient = false
    this.wake()
  }

  protected override get partialRequestBytes(): number {
    return this.#reader.restBytes
  }

  protected override received(chunk: Buffer): void {
    this.#reader.push(chunk)
  }

  protected override copyUnhandledInput(): void {
    this.#reader.hold()
  }

  protected override releaseInputBuffers(): void {
    this.#reader.clear()
  }

  protected override handleNext(): boolean {
    const reader = this.#reader
    if (!reader.next()) return false
    scan.read(reader.buffer, reader.headerAt, reader.headerEnd, reader.serializeType)
    this.countRequest(reader.bodyEnd - reader.headerAt)
    this.#onFrame(scan, reader.frame)
    return true
  }
}
