import { FrameReader } from '../../../protocol/frame/frame.ts'
import { HeaderScan } from '../../../protocol/frame/header-scan.ts'
import { CLIENT_LIMITS } from '../../../remoting/remoting-connection.ts'
import { PeerConnection, type PeerLink } from '../../../transport/peer-connection.ts'

const scan = new HeaderScan()

/** The connection on which a member passes the frames of one client to the leader, unchanged. */
export class Upstream extends PeerConnection {
  readonly #reader = new FrameReader(CLIENT_LIMITS.frameLengthMax, CLIENT_LIMITS.headerBytesMax)
  readonly #onFrame: (header: HeaderScan, frame: Buffer) => void

  /** @param onFrame called for each frame of the leader, which is valid during the call */
  constructor(link: PeerLink, onFrame: (header: HeaderScan, frame: Buffer) => void) {
    super(link)
    this.#onFrame = onFrame
    this.start()
  }

  send(frame: Buffer): void {
    this.output.append(frame)
    this.markDirty()
  }

  protected override get restBytes(): number {
    return this.#reader.restBytes
  }

  protected override received(chunk: Buffer): void {
    this.#reader.push(chunk)
  }

  protected override keepRest(): void {
    this.#reader.hold()
  }

  protected override handleNext(): boolean {
    const reader = this.#reader
    if (!reader.next()) return false
    scan.read(reader.buffer, reader.headerAt, reader.headerEnd, reader.serializeType)
    this.#onFrame(scan, reader.frame)
    return true
  }
}
