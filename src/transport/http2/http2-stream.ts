import { Http2Error } from './error-frames.ts'

/** The values of the headers whose names the engine has got. A missing one is undefined or empty. */
export type Http2Headers = readonly string[]

/** What follows a list of headers: data, nothing, or a reset if the client still sends. */
const [MORE, END, RESET] = [0, 1, 2]

/** Encodes headers for a stream. They must be printable ASCII, and fit into one frame. */
export function headerList(fields: Readonly<Record<string, string | number>>): Buffer {
  return Buffer.from(`${Object.entries(fields).flat().join('\0')}\0\0`, 'latin1')
}

/** Serves a stream. No method of the stream calls back at once. */
export interface StreamListener {
  /** Whether its client has begun a request, and must send more of it. */
  readonly isIncomplete: boolean
  /** Called every few seconds. @returns whether it has ended, because its client is too slow */
  endIfLate(nowMs: number): boolean
  /** The chunk is valid during the call. */
  read(chunk: Buffer, from: number, end: number): void
  inputEnded(): void
  /** Called when the connection has taken the bytes of a `write`. */
  sent(bytes: number): void
  /** @param isComplete whether the whole response was sent */
  streamClosed(isComplete: boolean): void
}

/** Queues the frames of streams. */
export interface FrameQueue {
  queueHeaders(id: number, list: Buffer, then: number): void
  queueData(id: number, bytes: number): void
  queueReset(id: number, code: number): void
  queueWindow(id: number, bytes: number): void
}

/** A request with its response. */
export class Http2Stream {
  readonly headers: Http2Headers
  listener: StreamListener | undefined
  /** The session sets both flags before it calls the listener. */
  isClosed = false
  isInputEnded = false
  readonly #id: number
  readonly #queue: FrameQueue
  /** The write that is being sent, how much of it is, and those after it. */
  #sending: Buffer | undefined
  #sentBytes = 0
  #waiting: Buffer[] | undefined
  #trailers: Buffer | undefined
  /** Set while the window is closed: what has arrived since. */
  #withheldBytes: number | undefined

  constructor(queue: FrameQueue, id: number, headers: Http2Headers) {
    this.#queue = queue
    this.#id = id
    this.headers = headers
  }

  /** Begins the response. */
  respond(headers: Buffer): void {
    if (!this.isClosed) this.#queue.queueHeaders(this.#id, headers, MORE)
  }

  /** Sends the whole response of a stream without a listener, and closes it. */
  refuse(headers: Buffer): void {
    if (!this.isClosed) this.#queue.queueHeaders(this.#id, headers, RESET)
  }

  /** @param bytes at least one. They must not change any more */
  write(bytes: Buffer): void {
    if (this.#sending) {
      this.#waiting ??= []
      this.#waiting.push(bytes)
    } else this.#send(bytes)
  }

  /** Ends the response after its writes. Without `respond`, these are its only headers. */
  end(trailers: Buffer): void {
    this.#trailers = trailers
    if (!this.#sending) this.#send(undefined)
  }

  reset(code: number): void {
    if (!this.isClosed) this.#queue.queueReset(this.#id, code)
    this.isClosed = true
  }

  /** From the chunk that is being read on, the client may send at most one window. */
  closeWindow(): void {
    this.#withheldBytes ??= 0
  }

  openWindow(): void {
    const bytes = this.#withheldBytes
    this.#withheldBytes = undefined
    if (bytes) this.#consume(bytes)
  }

  /** This and the following methods are for its session. */
  received(chunk: Buffer, from: number, end: number): void {
    this.listener?.read(chunk, from, end)
    if (this.#withheldBytes === undefined) this.#consume(end - from)
    else this.#withheldBytes += end - from
  }

  /** Copies the next bytes of a write. @returns whether they were its last, so that `sent` must follow */
  fill(into: Buffer, at: number, length: number): boolean {
    const bytes = this.#sending as Buffer
    if (length === bytes.length) into.set(bytes, at)
    else bytes.copy(into, at, this.#sentBytes, this.#sentBytes + length)
    this.#sentBytes += length
    return this.#sentBytes === bytes.length
  }

  sent(): void {
    const bytes = this.#sentBytes
    this.#send(this.#waiting?.shift())
    this.listener?.sent(bytes)
  }

  closed(code: number): void {
    const isComplete = code === Http2Error.NONE && this.#trailers !== undefined && !this.#sending
    this.isClosed = true
    this.#sending = undefined
    this.#waiting = undefined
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
