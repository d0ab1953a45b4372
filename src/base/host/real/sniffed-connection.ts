import type { Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import type { Connection, ConnectionEvents, Endpoint, TlsFacts } from '../../host.ts'
import { RealConnection } from './real-connection.ts'
import { SharedBufferReads } from './shared-buffer-reads.ts'
import type { SocketEnds } from './socket-ends.ts'
import { TLS_HANDSHAKE } from './tls-handshakes.ts'

/** Callbacks with which a `SniffedConnection` continues as TLS or plain after its first byte. */
export interface SniffHandlers {
  /** Set if the socket passes its data to `reads` instead of emitting it. */
  readonly reads: SharedBufferReads | undefined
  /** Returns the payload in the first chunk of a plain connection; undefined to close the connection. */
  plainPartOf(first: Buffer): Buffer | undefined
  /** Starts the TLS handshake on the socket, and calls `onSecured` after it. */
  secure(connection: SniffedConnection): void
}

/**
 * An accepted connection whose first byte decides between TLS and plain. It exists from the start,
 * so that its owner can count it, and close it if the client sends nothing. Data written before the
 * decision is queued.
 */
export class SniffedConnection implements Connection {
  readonly remote: Endpoint
  readonly local: Endpoint
  readonly #socket: Socket
  readonly #handlers: SniffHandlers
  /** The original socket. It becomes `#inner` if the connection is plain. */
  readonly #plain: RealConnection
  #inner: RealConnection | undefined
  #events: ConnectionEvents | undefined
  #onTlsKnown: (() => void) | undefined
  #waiting: Buffer[] = []
  #waitingBytes = 0
  #isPaused = false
  #isEnded = false
  #isClosed = false

  constructor(socket: Socket, ends: SocketEnds, sniffing: SniffHandlers) {
    this.#socket = socket
    this.#handlers = sniffing
    this.#plain = new RealConnection(socket, sniffing.reads)
    this.remote = ends.remote
    this.local = ends.local
    if (sniffing.reads) sniffing.reads.receiver = this.#bufferChunk
    socket.once('data', this.#firstChunk)
    socket.once('close', this.#closedEarly)
    socket.resume()
  }

  get isVerified(): boolean {
    return this.#inner?.isVerified ?? false
  }

  get tls(): TlsFacts | undefined {
    return this.#inner?.tls
  }

  whenTlsKnown(callback: () => void): void {
    if (this.#inner) callback()
    else this.#onTlsKnown = callback
  }

  get bufferedBytes(): number {
    return this.#waitingBytes + (this.#inner?.bufferedBytes ?? 0)
  }

  start(events: ConnectionEvents): void {
    this.#events = events
    if (this.#inner) this.#startInner(this.#inner, events)
    else if (this.#isClosed) queueMicrotask(() => events.closed(undefined))
  }

  /** Called after the TLS handshake. */
  onSecured(socket: TLSSocket): void {
    this.#begin(new RealConnection(socket, SharedBufferReads.ofSecured(socket)))
  }

  write(bytes: Buffer): boolean {
    if (this.#inner && this.#waiting.length === 0) return this.#inner.write(bytes)
    if (this.#isEnded) return true
    this.#waiting.push(bytes)
    this.#waitingBytes += bytes.length
    return false
  }

  pause(): void {
    this.#isPaused = true
    this.#inner?.pause()
  }

  resume(): void {
    this.#isPaused = false
    this.#inner?.resume()
  }

  end(): void {
    this.#isEnded = true
    if (this.#inner) this.#inner.end()
    else this.#socket.destroy()
  }

  destroy(resets = false): void {
    if (resets && !this.#isEnded) this.#plain.destroy(true)
    this.#isEnded = true
    if (this.#inner) this.#inner.destroy()
    else this.#socket.destroy()
  }

  /**
   * Until a plain connection is started, copies each chunk into the socket's stream, which buffers it.
   * @returns false, so that later data cannot overtake the chunk
   */
  readonly #bufferChunk = (chunk: Buffer): boolean => {
    this.#socket.push(Buffer.from(chunk))
    return false
  }

  readonly #firstChunk = (chunk: Buffer): void => {
    this.#socket.pause()
    if (this.#isEnded) return
    const isTls = chunk[0] === TLS_HANDSHAKE
    const served = isTls ? chunk : this.#handlers.plainPartOf(chunk)
    if (served?.length) this.#socket.unshift(served)
    if (isTls) this.#handlers.secure(this)
    else if (served) this.#begin(this.#plain)
    else this.#socket.destroy()
  }

  readonly #closedEarly = (): void => {
    this.#isClosed = true
    this.#isEnded = true
    this.#events?.closed(undefined)
  }

  #begin(inner: RealConnection): void {
    this.#inner = inner
    this.#socket.off('close', this.#closedEarly)
    if (this.#events) this.#startInner(inner, this.#events)
    this.#onTlsKnown?.()
  }

  #startInner(inner: RealConnection, events: ConnectionEvents): void {
    const hasWaited = this.#waiting.length > 0
    for (const bytes of this.#waiting) inner.write(bytes)
    this.#waiting = []
    this.#waitingBytes = 0
    inner.start(events)
    if (this.#isPaused) inner.pause()
    // `write` has returned false, so `drained` must be called; `inner` does not call it if the
    // kernel took all data immediately
    if (hasWaited && inner.bufferedBytes === 0) queueMicrotask(() => events.drained())
  }
}
