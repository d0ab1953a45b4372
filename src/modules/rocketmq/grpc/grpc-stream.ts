import { REQUEST_MS_MAX } from '../../../transport/connection-server.ts'
import { Http2Error } from '../../../transport/http2/error-frames.ts'
import type { Http2Connection, LargeRequest } from '../../../transport/http2/http2-connection.ts'
import { STREAM_WINDOW_BYTES } from '../../../transport/http2/http2-session.ts'
import type { Http2Stream, StreamListener } from '../../../transport/http2/http2-stream.ts'
import { SMALL_ITEM_BYTES } from '../../../transport/memory-budget.ts'
import {
  failureHeaders,
  failureTrailers,
  headersLengthOf,
  RESPONSE_HEADERS,
  SUCCESS_TRAILERS,
} from './call-headers.ts'
import { NO_BYTES } from './codec/codec.ts'
import { GrpcStatus } from './status.ts'

/** Size of gRPC's message prefix: a one-byte compression flag and a four-byte length. */
const PREFIX_BYTES = 5

/** Approximate memory of an open stream. */
export const STREAM_BYTES = 4096

const LACK_OF_MEMORY_TEXT = 'connectionMemoryBytes is used up: make fewer calls at once, or raise it'

/** Reads and writes the framed messages of one gRPC call, and counts their memory (docs/protocol/grpc.md). */
export abstract class GrpcStream implements StreamListener {
  readonly connection: Http2Connection
  readonly #stream: Http2Stream
  /** The bytes of the gRPC message prefix received so far, as one number. `#prefixAt` is their count. */
  #prefix = 0
  #prefixAt = 0
  /** The buffer for the incoming message, the message's size, and the bytes received so far. */
  #message: Buffer | undefined
  #messageBytes = 0
  #messageAt = 0
  #largeRequest: LargeRequest | undefined
  #awaitsMemory = false
  /** Monotonic time since which the stream has waited for the client to send or read. Set by the next timeout check. */
  #waitsSinceMs: number | undefined
  #heldBytes = 0
  /** Reference count: the stream itself, plus work that still uses its messages. */
  #refCount = 1
  #unreadBytes = 0
  #onSent: (() => void) | undefined
  #isReading = true
  #hasHeaders = false
  #isEnded = false

  constructor(connection: Http2Connection, stream: Http2Stream) {
    this.connection = connection
    this.#stream = stream
    this.#waitsSinceMs = connection.lastActiveMs
    this.chargeMemory(STREAM_BYTES + headersLengthOf(stream.headers))
    connection.countStreams(1)
    stream.listener = this
  }

  /** Whether nothing more can be sent: the response is complete, or the client has cancelled the call. */
  get isClosed(): boolean {
    return this.#isEnded || this.#stream.isClosed
  }

  get isIncomplete(): boolean {
    return this.#isReading && (this.needsMessage || this.#message !== undefined || this.#prefixAt > 0)
  }

  endIfLate(nowMs: number): boolean {
    const isWaiting = this.isIncomplete || this.isClosed || this.#unreadBytes > 0
    this.#waitsSinceMs = isWaiting ? (this.#waitsSinceMs ?? nowMs) : undefined
    if (nowMs - (this.#waitsSinceMs ?? nowMs) <= REQUEST_MS_MAX) return false
    if (this.#unreadBytes > 0) this.#stream.reset(Http2Error.CANCEL)
    else if (this.isClosed) this.#stream.reset(Http2Error.NONE)
    else if (this.#awaitsMemory) this.#failForMemory()
    else {
      const { address, log } = this.connection
      log.info({ peer: address }, 'ended a gRPC call whose client was too slow to send its request')
      this.fail(GrpcStatus.DEADLINE_EXCEEDED, `the request was not complete after ${REQUEST_MS_MAX / 1000} s`)
    }
    return true
  }

  /** Whether the call cannot continue without a further message. */
  protected abstract get needsMessage(): boolean

  /** Whether to read a message of this size. Must end the response if it returns false. */
  protected abstract accepts(bytes: number): boolean

  /** Called with each message. The subclass must free its memory later, by `chargeMemory` with the negated size. */
  protected abstract received(message: Buffer): void

  abstract inputEnded(): void

  /** Called when the stream has closed. @param isComplete whether the whole response was sent */
  protected abstract closed(isComplete: boolean): void

  /**
   * Sends messages with their prefixes. Does nothing if the stream is closed.
   * @param onSent called when the connection has taken all messages, unless the stream closes or writes before
   */
  write(bytes: Buffer, onSent?: () => void): void {
    if (this.isClosed) return
    this.beginResponse(RESPONSE_HEADERS)
    this.#onSent = onSent
    if (bytes.length === 0) return
    this.#countUnread(bytes.length)
    this.#stream.write(bytes)
  }

  /** Ends the response after these messages. */
  end(bytes: Buffer): void {
    this.write(bytes)
    this.#end(SUCCESS_TRAILERS)
  }

  /** Ends the response with a gRPC-level error status. */
  fail(status: number, text: string): void {
    this.#end(this.#hasHeaders ? failureTrailers(status, text) : failureHeaders(status, text))
  }

  read(chunk: Buffer, from: number, end: number): void {
    let at = from
    while (this.#isReading && at < end)
      at = this.#message ? this.#fill(this.#message, chunk, at, end) : this.#readPrefix(chunk, at, end)
  }

  sent(bytes: number): void {
    this.#waitsSinceMs = undefined
    this.#countUnread(-bytes)
    if (this.#unreadBytes === 0 && !this.isClosed) this.#onSent?.()
  }

  streamClosed(isComplete: boolean): void {
    this.connection.countStreams(-1)
    this.stopReading()
    this.release()
    if (this.#unreadBytes > 0) this.#countUnread(-this.#unreadBytes)
    this.closed(isComplete)
  }

  /** Counts memory until the stream is closed and released. A negative number frees it earlier. */
  chargeMemory(bytes: number): void {
    if (this.#refCount === 0) return
    this.#heldBytes += bytes
    this.connection.countMemory(bytes)
  }

  /** Keeps the stream's memory counted until `release`, even if the client cancels the call. */
  protected retain(): void {
    if (this.#refCount > 0) this.#refCount++
  }

  protected release(): void {
    if (this.#refCount > 0 && --this.#refCount === 0) this.connection.countMemory(-this.#heldBytes)
  }

  /** Discards all further bytes from the client. */
  protected stopReading(): void {
    this.#isReading = false
    if (this.#message) this.chargeMemory(-this.#message.length)
    this.#message = undefined
    this.#releaseLargeRequest()
  }

  /** Sends the response headers, unless they were already sent. */
  protected beginResponse(headers: Buffer): void {
    if (this.#hasHeaders || this.isClosed) return
    this.#hasHeaders = true
    this.#stream.respond(headers)
  }

  #end(trailers: Buffer): void {
    if (!this.isClosed) this.#stream.end(trailers)
    this.#isEnded = true
    this.stopReading()
  }

  /** Reads a message prefix, and allocates the message buffer. @returns the position after the consumed bytes */
  #readPrefix(chunk: Buffer, from: number, end: number): number {
    let at = from
    for (; at < end && this.#prefixAt < PREFIX_BYTES; this.#prefixAt++)
      this.#prefix = this.#prefix * 256 + (chunk[at++] as number)
    if (this.#prefixAt < PREFIX_BYTES) return at
    const bytes = this.#prefix
    this.#prefix = 0
    this.#prefixAt = 0
    if (bytes >= 2 ** 32)
      this.fail(GrpcStatus.UNIMPLEMENTED, "gRPC's compression is not supported: turn it off")
    if (!this.#isReading || !this.accepts(bytes)) return end
    this.#messageBytes = bytes
    this.#messageAt = 0
    if (bytes === 0) this.#onMessageComplete(NO_BYTES)
    else if (at + bytes > end && this.connection.hasUsedItsShare) this.#failForMemory()
    else if (bytes > SMALL_ITEM_BYTES) this.#awaitMemory(bytes)
    else this.#grow(bytes)
    return at
  }

  #awaitMemory(bytes: number): void {
    const admitted = (): void => {
      this.#grow(bytes)
      this.#endWait()
    }
    this.#largeRequest = { bytes, admitted }
    this.connection.admitLarge(this.#largeRequest)
    if (this.#message || !this.#isReading) return
    // Buffer one flow-control window, because the client can still send that much while the stream waits for memory.
    this.#grow(STREAM_WINDOW_BYTES)
    this.#awaitsMemory = true
    this.#stream.closeWindow()
  }

  /** Grows the message buffer to `wantedBytes`, at most to the message's size. */
  #grow(wantedBytes: number): void {
    const bytes = Math.min(wantedBytes, this.#messageBytes)
    const before = this.#message ?? NO_BYTES
    if (bytes === before.length) return
    this.chargeMemory(bytes - before.length)
    this.#message = Buffer.allocUnsafe(bytes)
    if (this.#messageAt > 0) before.copy(this.#message, 0, 0, this.#messageAt)
  }

  /** Copies bytes into the message buffer. @returns the position after the consumed bytes */
  #fill(message: Buffer, chunk: Buffer, from: number, end: number): number {
    const copiedBytes = chunk.copy(message, this.#messageAt, from, end)
    this.#messageAt += copiedBytes
    if (this.#messageAt === this.#messageBytes) {
      this.#message = undefined
      this.#releaseLargeRequest()
      this.#onMessageComplete(message)
    } else if (from + copiedBytes < end) this.#failForMemory()
    return from + copiedBytes
  }

  #onMessageComplete(message: Buffer): void {
    this.#waitsSinceMs = undefined
    this.received(message)
  }

  #failForMemory(): void {
    logLackOfMemory(this.connection)
    this.fail(GrpcStatus.RESOURCE_EXHAUSTED, LACK_OF_MEMORY_TEXT)
  }

  #endWait(): void {
    this.#awaitsMemory = false
    this.#stream.openWindow()
  }

  #releaseLargeRequest(): void {
    const large = this.#largeRequest
    if (!large) return
    this.#largeRequest = undefined
    this.#endWait()
    this.connection.releaseLarge(large)
  }

  #countUnread(bytes: number): void {
    this.#unreadBytes += bytes
    this.connection.countUnread(bytes)
  }
}

/** Ends a call at once, because its connection has used its share of the memory. */
export function refuseForMemory(connection: Http2Connection, stream: Http2Stream): void {
  logLackOfMemory(connection)
  stream.refuse(failureHeaders(GrpcStatus.RESOURCE_EXHAUSTED, LACK_OF_MEMORY_TEXT))
  connection.countRefusal()
}

function logLackOfMemory({ address, heldBytes, log, streamCount }: Http2Connection): void {
  log.warn(
    { peer: address, bytes: heldBytes, calls: streamCount },
    'refused gRPC calls because connectionMemoryBytes was used up. Their client makes too many at once',
  )
}
