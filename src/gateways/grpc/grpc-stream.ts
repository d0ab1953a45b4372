import { messageOf } from '../../base/errors.ts'
import {
  type Http2Connection,
  type Http2Stream,
  type LargeRequest,
  STREAM_WINDOW_BYTES,
} from '../../transport/http2/http2-connection.ts'
import { SMALL_ITEM_BYTES } from '../../transport/memory-budget.ts'
import { NO_BYTES } from './codec/codec.ts'
import { GrpcStatus } from './status.ts'

/** Before each message: 1 if it is compressed, and its length in four bytes. */
const PREFIX_BYTES = 5

/** Approximate memory of an open stream. */
const STREAM_BYTES = 4096

const HEADERS = { ':status': 200, 'content-type': 'application/grpc' }
const WITH_TRAILERS = { waitForTrailers: true, sendDate: false }
const SUCCESS = { 'grpc-status': GrpcStatus.OK }

/** Headers have limited room, and a character can take nine bytes of it. */
const STATUS_TEXT_LENGTH_MAX = 500

/** The messages of one call in both directions (docs/protocol/grpc.md). It counts their memory. */
export abstract class GrpcStream {
  readonly connection: Http2Connection
  readonly #stream: Http2Stream
  /** The part of a prefix that has arrived. */
  #prefix = NO_BYTES
  /** A message that arrives in parts, and how much of it is there. */
  #message: Buffer | undefined
  #messageAt = 0
  #large: LargeRequest | undefined
  #heldBytes = 0
  #unreadBytes = 0
  #trailers: Record<string, number | string> = SUCCESS
  #isReading = true
  #hasHeaders = false
  #isEnded = false

  constructor(connection: Http2Connection, stream: Http2Stream) {
    this.connection = connection
    this.#stream = stream
    this.hold(STREAM_BYTES)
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
    if (this.isClosed) return
    this.#trailers = trailersOf(status, text)
    if (!this.#hasHeaders) this.#stream.respond({ ...HEADERS, ...this.#trailers }, { endStream: true })
    this.#end()
  }

  /** Counts memory until the stream closes, or with a negative number, frees it before. */
  protected hold(bytes: number): void {
    if (this.#stream.destroyed) return
    this.#heldBytes += bytes
    this.connection.countMemory(bytes)
  }

  /** Further bytes of the client are dropped. */
  protected stopReading(): void {
    this.#isReading = false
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
      this.received(chunk.subarray(PREFIX_BYTES, end))
      return end === chunk.length ? NO_BYTES : chunk.subarray(end)
    }
    if (bytes > SMALL_ITEM_BYTES) {
      this.#awaitMemory(bytes, chunk.subarray(PREFIX_BYTES))
      return NO_BYTES
    }
    this.#allocate(bytes)
    return chunk.subarray(PREFIX_BYTES)
  }

  #awaitMemory(bytes: number, first: Buffer): void {
    // the client can fill the window of the stream meanwhile
    const waitingBytes = Math.min(bytes, STREAM_WINDOW_BYTES)
    this.hold(waitingBytes)
    this.#stream.pause()
    const admitted = (): void => {
      this.hold(-waitingBytes)
      this.#fill(this.#allocate(bytes), first)
      this.#stream.resume()
    }
    this.#large = { bytes, admitted }
    this.connection.admitLarge(this.#large)
  }

  #allocate(bytes: number): Buffer {
    this.hold(bytes)
    this.#message = Buffer.allocUnsafe(bytes)
    this.#messageAt = 0
    return this.#message
  }

  /** @returns the remaining bytes */
  #fill(message: Buffer, chunk: Buffer): Buffer {
    const copiedBytes = chunk.copy(message, this.#messageAt)
    this.#messageAt += copiedBytes
    if (this.#messageAt < message.length) return NO_BYTES
    this.#message = undefined
    this.#leaveLarge()
    this.received(message)
    return chunk.subarray(copiedBytes)
  }

  #leaveLarge(): void {
    const large = this.#large
    if (!large) return
    this.#large = undefined
    this.#stream.resume()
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
    const isComplete = this.#isEnded && this.#unreadBytes === 0 && this.#stream.rstCode === 0
    this.connection.countMemory(-this.#heldBytes)
    if (this.#unreadBytes > 0) this.#countUnread(-this.#unreadBytes)
    this.stopReading()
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

function trailersOf(status: number, text: string): Record<string, number | string> {
  const bytes = Buffer.from(text.slice(0, STATUS_TEXT_LENGTH_MAX)).toString('latin1')
  const escaped = bytes.replace(
    /[^ -$&-~]/g,
    (byte) => `%${byte.charCodeAt(0).toString(16).padStart(2, '0')}`,
  )
  return { 'grpc-status': status, 'grpc-message': escaped.trim() }
}
