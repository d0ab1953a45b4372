import { messageOf } from '../../base/errors.ts'
import { REQUEST_MS_MAX } from '../../transport/connection-server.ts'
import {
  type Http2Connection,
  type Http2Stream,
  type LargeRequest,
  type ServedStream,
  STREAM_WINDOW_BYTES,
} from '../../transport/http2/http2-connection.ts'
import { closeWindow } from '../../transport/http2/stream-window.ts'
import { SMALL_ITEM_BYTES } from '../../transport/memory-budget.ts'
import { NO_BYTES } from './codec/codec.ts'
import { GrpcStatus } from './status.ts'

/** Before each message: 1 if it is compressed, and its length in four bytes. */
const PREFIX_BYTES = 5

/** Approximate memory of an open stream. */
export const STREAM_BYTES = 4096

/** Codes of HTTP/2 for the reset of a stream. */
const [NO_ERROR, CANCEL] = [0, 8]

const LACK_OF_MEMORY = 'connectionMemoryBytes is used up: make fewer calls at once, or raise it'

const HEADERS = { ':status': 200, 'content-type': 'application/grpc' }
/** gRPC's compression specification requires this in the refusal of a compressed call. */
const FAILURE_HEADERS = { ...HEADERS, 'grpc-accept-encoding': 'identity' }
const WITH_TRAILERS = { waitForTrailers: true, sendDate: false }
const SUCCESS = { 'grpc-status': GrpcStatus.OK }

/** Headers have limited room, and a character can take nine bytes of it. */
const STATUS_TEXT_LENGTH_MAX = 500

/** The messages of one call in both directions (docs/protocol/grpc.md). It counts their memory. */
export abstract class GrpcStream implements ServedStream {
  readonly connection: Http2Connection
  readonly #stream: Http2Stream
  /** The part of a prefix that has arrived. */
  #prefix = NO_BYTES
  /** The room for a message that arrives in parts, its size, and how much of it is there. */
  #message: Buffer | undefined
  #messageBytes = 0
  #messageAt = 0
  #large: LargeRequest | undefined
  /** Set while such a message waits for memory. */
  #openWindow: (() => void) | undefined
  /** Monotonic time since when the client must send or read. Undefined until `endIfLate` has seen that. */
  #waitsSinceMs: number | undefined
  #heldBytes = 0
  /** The stream itself, and work that keeps its messages. */
  #userCount = 1
  #unreadBytes = 0
  #trailers: Record<string, number | string> = SUCCESS
  #isReading = true
  #hasHeaders = false
  #isEnded = false

  constructor(connection: Http2Connection, stream: Http2Stream) {
    this.connection = connection
    this.#stream = stream
    this.#waitsSinceMs = connection.lastActiveMs
    this.hold(STREAM_BYTES)
    connection.addStream(this)
    stream.on('data', (chunk: Buffer) => this.#read(chunk))
    stream.on('end', () => this.inputEnded())
    stream.on('wantTrailers', () => stream.sendTrailers(this.#trailers))
    stream.on('error', (error) => this.#failed(error))
    stream.on('close', () => this.#closed())
  }

  /** Whether no more can be sent: the response is complete, or the client has cancelled the call. */
  get isClosed(): boolean {
    return this.#isEnded || this.#stream.closed || this.#stream.destroyed
  }

  get isIncomplete(): boolean {
    return this.#isReading && (this.needsMessage || this.#message !== undefined || this.#prefix.length > 0)
  }

  endIfLate(nowMs: number): boolean {
    const isWaiting = this.isIncomplete || this.isClosed || this.#unreadBytes > 0
    this.#waitsSinceMs = isWaiting ? (this.#waitsSinceMs ?? nowMs) : undefined
    if (nowMs - (this.#waitsSinceMs ?? nowMs) <= REQUEST_MS_MAX) return false
    // a stream that was reset without an error waits for its writes for ever
    if (this.#stream.closed) this.#stream.destroy()
    else if (this.#unreadBytes > 0) this.#stream.close(CANCEL)
    else if (this.isClosed) this.#stream.close(NO_ERROR)
    else if (this.#openWindow) this.#lacksMemory()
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

  protected abstract inputEnded(): void

  /** @param isComplete whether the whole response was sent */
  protected abstract closed(isComplete: boolean): void

  /**
   * Sends messages with their prefixes. Does nothing if the stream is closed.
   * @param onSent called when the connection has taken them, unless the stream closes before
   */
  write(bytes: Buffer, onSent?: () => void): void {
    if (this.isClosed) return
    const stream = this.#stream
    const { length } = bytes
    if (!this.#hasHeaders) stream.respond(HEADERS, WITH_TRAILERS)
    this.#hasHeaders = true
    this.#countUnread(length)
    stream.write(bytes, (error) => {
      if (error || stream.destroyed) return
      this.#waitsSinceMs = undefined
      this.#countUnread(-length)
      onSent?.()
    })
  }

  /** Ends the response after these messages. */
  end(bytes: Buffer): void {
    this.write(bytes)
    this.#end()
  }

  /** Ends the response with an error of gRPC itself. */
  fail(status: number, text: string): void {
    // a stream that was reset may still have data
    this.stopReading()
    if (this.isClosed) return
    this.#trailers = trailersOf(status, text)
    if (!this.#hasHeaders)
      this.#stream.respond({ ...FAILURE_HEADERS, ...this.#trailers }, { endStream: true })
    this.#end()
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

  #end(): void {
    if (!this.isClosed) this.#stream.end()
    this.#isEnded = true
    this.stopReading()
  }

  #read(chunk: Buffer): void {
    let rest = chunk
    while (this.#isReading && rest.length > 0)
      rest = this.#message ? this.#fill(this.#message, rest) : this.#begin(rest)
  }

  /** Reads a prefix, and its message if that is complete. @returns the remaining bytes */
  #begin(given: Buffer): Buffer {
    const chunk = this.#prefix.length > 0 ? Buffer.concat([this.#prefix, given]) : given
    this.#prefix = chunk.length < PREFIX_BYTES ? Buffer.from(chunk) : NO_BYTES
    if (chunk.length < PREFIX_BYTES) return NO_BYTES
    const bytes = chunk.readUInt32BE(1)
    if (chunk[0] !== 0)
      this.fail(GrpcStatus.UNIMPLEMENTED, "gRPC's compression is not supported: turn it off")
    if (!this.#isReading || !this.accepts(bytes)) return NO_BYTES
    const end = PREFIX_BYTES + bytes
    if (end <= chunk.length) {
      this.hold(bytes)
      this.#completed(chunk.subarray(PREFIX_BYTES, end))
      return end === chunk.length ? NO_BYTES : chunk.subarray(end)
    }
    this.#messageBytes = bytes
    this.#messageAt = 0
    if (this.connection.hasUsedItsShare) this.#lacksMemory()
    else if (bytes > SMALL_ITEM_BYTES) this.#awaitMemory(bytes)
    else this.#grow(bytes)
    return chunk.subarray(PREFIX_BYTES)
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
    this.#openWindow = closeWindow(this.#stream)
  }

  /** Makes room for so many bytes of the message, or for all. */
  #grow(wantedBytes: number): void {
    const bytes = Math.min(wantedBytes, this.#messageBytes)
    const before = this.#message ?? NO_BYTES
    if (bytes === before.length) return
    this.hold(bytes - before.length)
    this.#message = Buffer.allocUnsafe(bytes)
    before.copy(this.#message, 0, 0, this.#messageAt)
  }

  /** @returns the remaining bytes */
  #fill(message: Buffer, chunk: Buffer): Buffer {
    const copiedBytes = chunk.copy(message, this.#messageAt)
    this.#messageAt += copiedBytes
    if (this.#messageAt === this.#messageBytes) {
      this.#message = undefined
      this.#leaveLarge()
      this.#completed(message)
    } else if (copiedBytes < chunk.length) {
      // the window had moved on before it was closed
      if (this.connection.hasUsedItsShare) this.#lacksMemory()
      else this.#grow(message.length + STREAM_WINDOW_BYTES / 2)
    }
    return chunk.subarray(copiedBytes)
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
    this.#openWindow?.()
    this.#openWindow = undefined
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

  #failed(error: Error): void {
    const { address, log } = this.connection
    log.debug({ peer: address, error: messageOf(error) }, 'a gRPC call has ended with an error')
  }

  #closed(): void {
    const isComplete = this.#isEnded && this.#unreadBytes === 0 && this.#stream.rstCode === NO_ERROR
    this.connection.removeStream(this)
    this.stopReading()
    this.release()
    if (this.#unreadBytes > 0) this.#countUnread(-this.#unreadBytes)
    this.closed(isComplete)
  }
}

/** Ends a call at once with an error of gRPC itself. */
export function refuseStream(stream: Http2Stream, status: number, text: string, httpStatus = 200): void {
  // a client may reset the stream, and there is nothing to clean up
  stream.on('error', () => undefined)
  if (stream.closed || stream.destroyed) return
  stream.respond({ ...HEADERS, ':status': httpStatus, ...trailersOf(status, text) }, { endStream: true })
}

/** Ends a call at once, because its connection has used its share of the memory. */
export function refuseForMemory(connection: Http2Connection, stream: Http2Stream): void {
  logLackOfMemory(connection)
  refuseStream(stream, GrpcStatus.RESOURCE_EXHAUSTED, LACK_OF_MEMORY)
  connection.countRefusal()
}

function logLackOfMemory({ address, heldBytes, log, streamCount }: Http2Connection): void {
  log.warn(
    { peer: address, bytes: heldBytes, calls: streamCount },
    'refused gRPC calls because connectionMemoryBytes was used up. Their client makes too many at once',
  )
}

function trailersOf(status: number, text: string): Record<string, number | string> {
  const bytes = Buffer.from(text.slice(0, STATUS_TEXT_LENGTH_MAX)).toString('latin1')
  const escaped = bytes.replace(
    /[^ -$&-~]/g,
    (byte) => `%${byte.charCodeAt(0).toString(16).padStart(2, '0')}`,
  )
  return { 'grpc-status': status, 'grpc-message': escaped.trim() }
}
