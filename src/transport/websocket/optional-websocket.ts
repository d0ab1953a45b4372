import type { Connection, ConnectionEvents } from '../../base/host.ts'
import { SMALL_BUFFER_BYTES } from '../buffer-pool.ts'
import { WrappedConnection } from '../wrapped-connection.ts'
import { FrameBoundaryTracker } from './frame-boundary-tracker.ts'
import { CloseCode, FrameReader, frameOf, Opcode } from './frames.ts'
import { UpgradeRequest, type WebSocketRules } from './upgrade.ts'

const FIRST_BYTE_OF_GET = 0x47

/**
 * Unwraps a WebSocket if the client begins with `GET`, and otherwise passes the bytes on unchanged. The client must
 * send first, and the owner must limit the time until its first data.
 */
export class OptionalWebSocket extends WrappedConnection implements ConnectionEvents {
  readonly #rules: WebSocketRules
  #events: ConnectionEvents | undefined
  #state: 'new' | 'plain' | UpgradeRequest | FrameReader | 'ended' = 'new'
  #hasUnsentPong = false
  #written: FrameBoundaryTracker | undefined

  constructor(inner: Connection, rules: WebSocketRules) {
    super(inner)
    this.#rules = rules
  }

  get isUpgraded(): boolean {
    return this.#state instanceof FrameReader
  }

  override start(events: ConnectionEvents): void {
    this.#events = events
    this.inner.start(this)
  }

  override write(bytes: Buffer): boolean {
    const { inner } = this
    if (this.#state === 'plain') return inner.write(bytes)
    if (!(this.#state instanceof FrameReader)) return inner.bufferedBytes === 0
    if (this.#rules.writesFrames) return this.#writeFrames(bytes)
    // Copy a small payload behind its header to save a system call, but only if it will not wait in a queue.
    if (bytes.length <= SMALL_BUFFER_BYTES && inner.bufferedBytes === 0)
      return inner.write(frameOf(Opcode.BINARY, bytes.length, bytes))
    inner.write(frameOf(Opcode.BINARY, bytes.length))
    return inner.write(bytes)
  }

  override end(): void {
    if (this.#state instanceof FrameReader && !this.#written?.isInFrame) {
      const code = this.#state.closeCode ?? CloseCode.NORMAL
      const payload = this.#state.close ?? Buffer.of(code >> 8, code & 0xff)
      this.inner.write(frameOf(Opcode.CLOSE, payload.length, payload))
    }
    this.#state = 'ended'
    this.inner.end()
  }

  data(chunk: Buffer): void {
    if (this.#state === 'new') this.#state = chunk[0] === FIRST_BYTE_OF_GET ? new UpgradeRequest() : 'plain'
    const state = this.#state
    if (state === 'plain') this.#events?.data(chunk)
    else if (state instanceof FrameReader) this.#readFrames(state, chunk, 0)
    else if (state !== 'ended') this.#upgrade(state, chunk)
  }

  drained(): void {
    this.#hasUnsentPong = false
    this.#events?.drained()
    this.#pong()
  }

  closed(error: Error | undefined): void {
    this.#events?.closed(error)
  }

  #writeFrames(bytes: Buffer): boolean {
    this.#written ??= new FrameBoundaryTracker()
    this.#written.add(bytes)
    const isAccepted = this.inner.write(bytes)
    this.#pong()
    return isAccepted
  }

  #upgrade(request: UpgradeRequest, chunk: Buffer): void {
    const end = request.read(chunk)
    if (end < 0) return
    const { refusal, text } = request.respond(this.inner, this.#rules)
    this.inner.write(Buffer.from(text))
    if (refusal === undefined) {
      this.#state = new FrameReader(this.#rules.acceptsText)
      this.#readFrames(this.#state, chunk, end)
    } else {
      this.#rules.log.warn({ peer: this.remote, reason: refusal }, 'refused a WebSocket')
      this.end()
    }
  }

  /** Emits one data event per chunk, so that nothing stays buffered here if the owner pauses. */
  #readFrames(reader: FrameReader, chunk: Buffer, from: number): void {
    const bytes = reader.read(chunk, from)
    if (bytes > 0) this.#events?.data(chunk.subarray(0, bytes))
    this.#pong()
    const { closeCode } = reader
    if (closeCode === undefined) return
    if (closeCode !== CloseCode.NORMAL)
      this.#rules.log.warn({ peer: this.remote, closeCode }, 'closed a WebSocket that sent an invalid frame')
    this.end()
  }

  /** Answers the latest ping. Earlier ones need no pong (RFC 6455 §5.5.3), so pongs do not pile up. */
  #pong(): void {
    const reader = this.#state
    if (!(reader instanceof FrameReader) || !reader.ping || this.#hasUnsentPong || this.#written?.isInFrame)
      return
    this.#hasUnsentPong = !this.inner.write(frameOf(Opcode.PONG, reader.ping.length, reader.ping))
    reader.ping = undefined
  }
}
