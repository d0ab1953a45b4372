import type { PeerConnection } from '../../../../transport/peer-connection.ts'
import { FRAME_BYTES_MIN, FrameWriter } from '../codec/frames.ts'

/** A larger frame buffer is dropped after use, so that idle connections stay small. */
const KEPT_BYTES_MAX = 4096

/** Up to this size, a JavaScript loop copies bytes faster than a native call. */
const LOOPED_BYTES_MAX = 64

/** Writes the frames of an AMQP 1.0 connection. */
export class FrameOutput {
  /** The client's `max-frame-size`. */
  frameBytesMax = FRAME_BYTES_MIN
  isMuted = false
  readonly #peer: PeerConnection
  #writer = new FrameWriter()

  constructor(peer: PeerConnection) {
    this.#peer = peer
  }

  /** Begins a frame. The caller adds the fields, and calls `send`. */
  frame(channel: number, performative: number): FrameWriter {
    return this.#writer.frame(channel, performative)
  }

  /** Sends the current frame. @param payloadBytes the size of the payload that the caller will `append` */
  send(payloadBytes = 0): void {
    this.#writer.end()
    this.sendEnded(payloadBytes)
  }

  /** Sends the current frame, whose performative is already ended. @param laterBytes payload bytes that follow */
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
