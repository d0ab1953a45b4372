import { REQUEST_MS_MAX } from '../../../transport/connection-server.ts'
import { Http2Error } from '../../../transport/http2/error-frames.ts'
import type { Http2Connection, LargeRequest } from '../../../transport/http2/http2-connection.ts'
import { STREAM_WINDOW_BYTES } from '../../../transport/http2/http2-session.ts'
import type { Http2Stream, StreamListener } from '../../../transport/http2/http2-stream.ts'
import { SMALL_ITEM_BYTES } from '../../../transport/memory-budget.ts'
import {
  failureHeaders,
  failureTrailers,
  lengthOf,
  RESPONSE_HEADERS,
  SUCCESS_TRAILERS,
} from './call-headers.ts'
import { NO_BYTES } from './codec/codec.ts'
import { GrpcStatus } from './status.ts'

/** Before each message: 1 if it is compressed, and its length in four bytes. */
const PREFIX_BYTES = 5

/** Approximate memory of an open stream. */
export const STREAM_BYTES = 4096

const LACK_OF_MEMORY = 'connectionMemoryBytes is used up: make fewer calls at once, or raise it'

/** The messages of one call in both directions (docs/protocol/grpc.md). It counts their memory. */
export abstract class GrpcStream implements StreamListener {
  readonly connection: Http2Connection
  readonly #stream: Http2Stream
  /** The part of a prefix that has arrived, as one number, and its size. */
  #prefix = 0
  #prefixAt = 0
  /** The room for a message, its size, and how much of it is there. */
  #message: Buffer | undefined
  #messageBytes = 0
  #messageAt = 0
  #large: LargeRequest | undefined
  #awaitsMemory = false
  /** Monotonic time since when the client must send or read. Undefined until `endIfLate` has seen that. */
  #waitsSinceMs: number | undefined
  #heldBytes = 0
  /** The stream itself, and work that keeps its messages. */
  #userCount = 1
  #unreadBytes = 0
  #onSent: (() => void) | undefined
  #isReading = true
  #hasHeaders = false
  #isEnded = false

  constructor(connection: Http2Connection, stream: Http2Stream) {
    this.connection = connection
    this.#stream = stream
    this.#waitsSinceMs = connection.lastActiveMs
    this.hold(STREAM_BYTES + lengthOf(stream.headers))
    connection.countStreams(1)
    stream.listener = this
  }

  /** Whether no more can be sent: the response is complete, or the client has cancelled the call. */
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
    else if (this.#awaitsMemory) this.#lacksMemory()
    else {
      const { address, log } = this.connection
      log.info({ peer: address }, 'ended a gRPC call whose client was too slow to send its request')
      this.fail(GrpcStatus.DEADLINE_EXCEEDED, `the request was not complete after ${REQUEST_MS_MAX / 1000} s`)
    }
    return true
  }

  /** Whether the call cannot continue without a further message. */
  protected abstract get needsMessage(): boolean

  /** Called before a message is read. It must end the response if it returns false. */
  protected abstract accepts(bytes: number): boolean

  /** Called with each message. Its bytes are counted until `hold` is called with their negative number. */
  protected abstract received(message: Buffer): void

  abstract inputEnded(): void

  /** @param isComplete whether the whole response was sent */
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

  /** Ends the response with an error of gRPC itself. */
  fail(status: number, text: string): void {
    this.#end(this.#hasHeaders ? failureTrailers(status, text) : failureHeaders(status, text))
  }

  read(chunk: Buffer, from: number, end: number): void {
    let at = from
    while (this.#isReading && at < end)
      at = this.#message ? this.#fill(this.#message, chunk, at, end) : this.#begin(chunk, at, end)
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

  /** Counts memory until the stream is closed and released, or with a negative number, frees it before. */
  hold(bytes: number): void {
    if (this.#userCount === 0) return
    this.#heldBytes += bytes
    this.connection.countMemory(bytes)
  }

  /** Keeps its memory counted until `release`, even if the client cancels the call. */
  protected retain(): void {
    if (this.#userCount > 0) this.#userCount++
  }

  protected release(): void {
    if (this.#userCount > 0 && --this.#userCount === 0) this.connection.countMemory(-this.#heldBytes)
  }

  /** Further bytes of the client are dropped. */
  protected stopReading(): void {
    this.#isReading = false
    if (this.#message) this.hold(-this.#message.length)
    this.#message = undefined
    this.#leaveLarge()
  }

  /** Does nothing if the response has begun. */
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

  /** Reads a prefix, and makes room for its message. @returns the position after the bytes that it has used */
  #begin(chunk: Buffer, from: number, end: number): number {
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
    if (bytes === 0) this.#completed(NO_BYTES)
    else if (at + bytes > end && this.connection.hasUsedItsShare) this.#lacksMemory()
    else if (bytes > SMALL_ITEM_BYTES) this.#awaitMemory(bytes)
    else this.#grow(bytes)
    return at
  }

  #awaitMemory(bytes: number): void {
    const admitted = (): void => {
      this.#grow(bytes)
      this.#endWait()
    }
    this.#large = { bytes, admitted }
    this.connection.admitLarge(this.#large)
    if (this.#message || !this.#isReading) return
    // the client can fill the window of the stream meanwhile
    this.#grow(STREAM_WINDOW_BYTES)
    this.#awaitsMemory = true
    this.#stream.closeWindow()
  }

  /** Makes room for so many bytes of the message, or for all. */
  #grow(wantedBytes: number): void {
    const bytes = Math.min(wantedBytes, this.#messageBytes)
    const before = this.#message ?? NO_BYTES
    if (bytes === before.length) return
    this.hold(bytes - before.length)
    this.#message = Buffer.allocUnsafe(bytes)
    if (this.#messageAt > 0) before.copy(this.#message, 0, 0, this.#messageAt)
  }

  /** @returns the position after the bytes that it has used */
  #fill(message: Buffer, chunk: Buffer, from: number, end: number): number {
    const copiedBytes = chunk.copy(message, this.#messageAt, from, end)
    this.#messageAt += copiedBytes
    if (this.#messageAt === this.#messageBytes) {
      this.#message = undefined
      this.#leaveLarge()
      this.#completed(message)
    } else if (from + copiedBytes < end) this.#lacksMemory()
    return from + copiedBytes
  }

  #completed(message: Buffer): void {
    this.#waitsSinceMs = undefined
    this.received(message)
  }

  #lacksMemory(): void {
    logLackOfMemory(this.connection)
    this.fail(GrpcStatus.RESOURCE_EXHAUSTED, LACK_OF_MEMORY)
  }

  #endWait(): void {
    this.#awaitsMemory = false
    this.#stream.openWindow()
  }

  #leaveLarge(): void {
    const large = this.#large
    if (!large) return
    this.#large = undefined
    this.#endWait()
    this.connection.leaveLarge(large)
  }

  #countUnread(bytes: number): void {
    this.#unreadBytes += bytes
    this.connection.countUnread(bytes)
  }
}

/** Ends a call at once, because its connection has used its share of the memory. */
export function refuseForMemory(connection: Http2Connection, stream: Http2Stream): void {
  logLackOfMemory(connection)
  stream.refuse(failureHeaders(GrpcStatus.RESOURCE_EXHAUSTED, LACK_OF_MEMORY))
  connection.countRefusal()
}

function logLackOfMemory({ address, heldBytes, log, streamCount }: Http2Connection): void {
  log.warn(
    { peer: address, bytes: heldBytes, calls: streamCount },
    'refused gRPC calls because connectionMemoryBytes was used up. Their client makes too many at once',
  )
}
