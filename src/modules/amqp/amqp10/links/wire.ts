import type { PeerConnection } from '../../../../transport/peer-connection.ts'
import { FRAME_BYTES_MIN, FrameWriter } from '../codec/frames.ts'

/** A larger buffer does not stay with an idle connection. */
const KEPT_BYTES_MAX = 4096

/** A loop copies so few bytes faster than a call into Node.js. */
const LOOPED_BYTES_MAX = 64

/** The output of a connection. */
export class Wire {
  /** The limit of the client. */
  frameBytesMax = FRAME_BYTES_MIN
  isMuted = false
  readonly #peer: PeerConnection
  #writer = new FrameWriter()

  constructor(peer: PeerConnection) {
    this.#peer = peer
  }

  /** Add the fields, and call `send`. */
  frame(channel: number, performative: number): FrameWriter {
    return this.#writer.frame(channel, performative)
  }

  /** @param payloadBytes must follow with `append` */
  send(payloadBytes = 0): void {
    this.#writer.end()
    this.sendEnded(payloadBytes)
  }

  /** For a frame whose writer also has the beginning of the payload. */
  sendEnded(laterBytes: number): void {
    const { at, buffer } = this.#writer.seal(laterBytes)
    this.append(buffer, 0, at)
    if (buffer.length > KEPT_BYTES_MAX) this.#writer = new FrameWriter()
  }

  append(source: Buffer, from = 0, end = source.length): void {
    if (this.isMuted) return
    const { output } = this.#peer
    if (end - from > LOOPED_BYTES_MAX) output.append(source, from, end)
    else {
      output.reserve(end - from)
      const { at, buffer } = output
      for (let i = from; i < end; i++) buffer[at + i - from] = source[i] as number
      output.at = at + end - from
    }
    this.#peer.markDirty()
  }
}
