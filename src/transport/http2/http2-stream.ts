import { Http2Error } from './error-frames.ts'

/** A request's header values, in the order of the names given to the engine. A missing one is undefined or empty. */
export type Http2Headers = readonly string[]

/** What follows a header block: data, the end of the stream, or the end and a reset that stops the client's upload. */
const [MORE, END, RESET] = [0, 1, 2]

/** Encodes headers for a stream. They must be printable ASCII, and fit into one frame. */
export function headerList(fields: Readonly<Record<string, string | number>>): Buffer {
  return Buffer.from(`${Object.entries(fields).flat().join('\0')}\0\0`, 'latin1')
}

/** Serves an HTTP/2 stream. The stream's methods never call the listener synchronously. */
export interface StreamListener {
  /** Whether the client has begun a request, and must send more of it. */
  readonly isIncomplete: boolean
  /** Called every few seconds to end the stream if the client is too slow. @returns whether it did */
  endIfLate(nowMs: number): boolean
  /** Receives request data. The chunk is valid only during the call. */
  read(chunk: Buffer, from: number, end: number): void
  inputEnded(): void
  /** Called when the connection has taken the bytes of a `write`. */
  sent(bytes: number): void
  /** Called when the stream is closed. @param isComplete whether the whole response was sent */
  streamClosed(isComplete: boolean): void
}

/** Queues the frames of streams. */
export interface FrameQueue {
  queueHeaders(id: number, list: Buffer, then: number): void
  queueData(id: number, bytes: number): void
  queueReset(id: number, code: number): void
  queueWindow(id: number, bytes: number): void
}

/** An HTTP/2 stream: one request with its response. */
export class Http2Stream {
  readonly headers: Http2Headers
  listener: StreamListener | undefined
  /** Whether the stream is closed. The session sets this and `isInputEnded` before it calls the listener. */
  isClosed = false
  isInputEnded = false
  readonly #id: number
  readonly #queue: FrameQueue
  /** The write that is being sent. The next two fields are its progress and the writes queued behind it. */
  #sending: Buffer | undefined
  #sentBytes = 0
  #queuedWrites: Buffer[] | undefined
  #trailers: Buffer | undefined
  /** Set while the flow-control window is closed: the number of bytes that have arrived since then. */
  #withheldBytes: number | undefined

  constructor(queue: FrameQueue, id: number, headers: Http2Headers) {
    this.#queue = queue
    this.#id = id
    this.headers = headers
  }

  /** Sends the response headers. */
  respond(headers: Buffer): void {
    if (!this.isClosed) this.#queue.queueHeaders(this.#id, headers, MORE)
  }

  /** Sends a headers-only response on a stream without a listener, and closes the stream. */
  refuse(headers: Buffer): void {
    if (!this.isClosed) this.#queue.queueHeaders(this.#id, headers, RESET)
  }

  /** Queues response data. @param bytes must not be empty, and must not change afterwards */
  write(bytes: Buffer): void {
    if (this.#sending) {
      this.#queuedWrites ??= []
      this.#queuedWrites.push(bytes)
    } else this.#send(bytes)
  }

  /** Sends the trailers after all writes. Without `respond`, they are the response's only headers. */
  end(trailers: Buffer): void {
    this.#trailers = trailers
    if (!this.#sending) this.#send(undefined)
  }

  reset(code: number): void {
    if (!this.isClosed) this.#queue.queueReset(this.#id, code)
    this.isClosed = true
  }

  /** Stops window updates, so that the client can send at most one more window, counted from the current chunk. */
  closeWindow(): void {
    this.#withheldBytes ??= 0
  }

  openWindow(): void {
    const bytes = this.#withheldBytes
    this.#withheldBytes = undefined
    if (bytes) this.#consume(bytes)
  }

  /** Passes request data to the listener. Only the session calls this method and the following ones. */
  received(chunk: Buffer, from: number, end: number): void {
    this.listener?.read(chunk, from, end)
    if (this.#withheldBytes === undefined) this.#consume(end - from)
    else this.#withheldBytes += end - from
  }

  /** Copies the next bytes of the current write into `into`. @returns whether that write is now complete */
  fill(into: Buffer, at: number, length: number): boolean {
    const bytes = this.#sending as Buffer
    if (length === bytes.length) into.set(bytes, at)
    else bytes.copy(into, at, this.#sentBytes, this.#sentBytes + length)
    this.#sentBytes += length
    return this.#sentBytes === bytes.length
  }

  sent(): void {
    const bytes = this.#sentBytes
    this.#send(this.#queuedWrites?.shift())
    this.listener?.sent(bytes)
  }

  closed(code: number): void {
    const isComplete = code === Http2Error.NONE && this.#trailers !== undefined && !this.#sending
    this.isClosed = true
    this.#sending = undefined
    this.#queuedWrites = undefined
    this.listener?.streamClosed(isComplete)
  }

  #send(bytes: Buffer | undefined): void {
    this.#sending = bytes
    this.#sentBytes = 0
    if (this.isClosed) return
    if (bytes) this.#queue.queueData(this.#id, bytes.length)
    else if (this.#trailers) this.#queue.queueHeaders(this.#id, this.#trailers, END)
  }

  #consume(bytes: number): void {
    if (!this.isInputEnded && !this.isClosed) this.#queue.queueWindow(this.#id, bytes)
  }
}
