import { isUtf8 } from 'node:buffer'
import type { PeerConnection } from '../../../../transport/peer-connection.ts'
import { frameOf, Opcode } from '../../../../transport/websocket/frames.ts'
import { linesIn, type Version } from './headers.ts'

const NO_BODY: Buffer = Buffer.alloc(0)
const LF = 10
const HEART_BEAT = Buffer.of(LF)

/**
 * Writes STOMP frames. Over WebSocket, each frame or heart-beat is one message, and text if possible, because older
 * stomp.js versions read binary messages as Latin-1 and do not join split frames.
 */
export class StompWriter {
  version: Version = '1.0'
  isWebSocket = false
  /** Whether a line feed follows each frame, except over WebSocket. PHP's STOMP extension needs it. */
  addsLineFeed = true
  readonly #peer: Pick<PeerConnection, 'markDirty' | 'output'>

  constructor(peer: Pick<PeerConnection, 'markDirty' | 'output'>) {
    this.#peer = peer
  }

  /** Writes a frame. @param lines the headers, encoded with `lineOf` */
  write(command: string, lines: string, body = NO_BODY): void {
    const { output } = this.#peer
    const head = `${command}\n${linesIn(this.version, lines)}\n`
    const bytes = Buffer.byteLength(head) + body.length + 1
    if (this.isWebSocket) output.append(frameOf(isUtf8(body) ? Opcode.TEXT : Opcode.BINARY, bytes))
    output.reserve(bytes + 1)
    output.at += output.buffer.write(head, output.at)
    output.append(body)
    output.buffer[output.at++] = 0
    if (this.addsLineFeed && !this.isWebSocket) output.buffer[output.at++] = LF
    this.#peer.markDirty()
  }

  writeHeartBeat(): void {
    this.#peer.output.append(this.isWebSocket ? frameOf(Opcode.TEXT, 1, HEART_BEAT) : HEART_BEAT)
    this.#peer.markDirty()
  }
}
