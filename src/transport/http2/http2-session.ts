import { ERROR_NAMES, goawayFrame, Http2Error, resetFrame } from './error-frames.ts'
import type { EngineEvents, EngineInstance, Http2Engine, SessionCall } from './http2-engine.ts'
import { type FrameQueue, type Http2Headers, Http2Stream } from './http2-stream.ts'

/** Limit on concurrent streams per connection. It must exceed the number of long polls that one client keeps open. */
export const STREAMS_MAX = 1024

/** A stream's flow-control window: how much a client may send before the server reads it. */
export const STREAM_WINDOW_BYTES = 128 * 1024

const CONNECTION_WINDOW_BYTES = 1024 * 1024

/** Explanations for the error codes that nghttp2 reports without a reason. */
const CAUSE_BY_ERROR_CODE: Readonly<Record<number, string>> = {
  [Http2Error.PROTOCOL]: 'the client has sent an invalid frame or header',
  [Http2Error.INTERNAL]: 'the client has reset too many streams',
  [Http2Error.ENHANCE_YOUR_CALM]: `the client has sent too many useless frames, or streams beyond the limit of ${STREAMS_MAX}`,
}

/** The event kinds. A queued event is four numbers: its kind, its stream id and two arguments. */
const [OPENED, DATA, ENDED, SENT, CLOSED, REJECTED, PONGED] = [0, 1, 2, 3, 4, 5, 6]
const EVENT_LENGTH = 4

const NO_INPUT = Buffer.alloc(0)

/** The connection, as its HTTP/2 session sees it. */
export interface SessionOwner {
  opened(stream: Http2Stream): void
  /** Reports that frames are ready. The connection must call `send` later, not from within this call. */
  hasFrames(): void
  /** Takes encoded frames, which are valid only during the call. It must not call the session. */
  write(bytes: Buffer, from: number, end: number): void
}

/**
 * The server side of HTTP/2, without a socket. The engine's events are queued, and dispatched after its call has
 * returned. So listeners may call any session, and their errors do not pass through the engine.
 */
export class Http2Session implements EngineEvents, FrameQueue {
  /** The open streams, by id. */
  readonly streams = new Map<number, Http2Stream>()
  /** Set when the session has ended with an error. Its client has got a GOAWAY. */
  error: string | undefined
  readonly #engine: Http2Engine
  readonly #instance: EngineInstance
  readonly #owner: SessionOwner
  readonly #address: number
  #events: number[] = []
  /** The headers of the last request. `#changedHeaders` has those of the next request if they differ. */
  #headers: Http2Headers = []
  #changedHeaders: string[] | undefined
  #onPong: (() => void) | undefined
  #isClosed = false

  /** Opens a session and writes its SETTINGS frame. The caller must call `close` later. */
  constructor(engine: Http2Engine, owner: SessionOwner) {
    const instance = engine.acquireInstance()
    const { open } = instance.exports
    this.#engine = engine
    this.#instance = instance
    this.#owner = owner
    this.#address = instance.call(this, open, STREAMS_MAX, STREAM_WINDOW_BYTES, CONNECTION_WINDOW_BYTES)
    this.send()
  }

  /** Set if the engine itself has failed, perhaps in a call for another session. */
  get fault(): unknown {
    return this.#instance.fault
  }

  /** Whether the session will neither read nor send any more. */
  get isOver(): boolean {
    return this.#call(this.#instance.exports.isOver) !== 0
  }

  /** Whether the client has begun a header block, and must send the rest. */
  get readsHeaders(): boolean {
    return this.#call(this.#instance.exports.readsHeaders) > 0
  }

  /** The session's memory in the WebAssembly instance. */
  get bytes(): number {
    return Math.max(this.#call(this.#instance.exports.allocatedBytes), 0)
  }

  /** Parses received bytes. @param chunk at most `INPUT_BYTES` */
  receive(chunk: Buffer): void {
    const instance = this.#instance
    instance.heap.set(chunk, instance.inputAt)
    this.#callAndScheduleSend(instance.exports.receive, chunk.length)
    this.#dispatchEvents(chunk)
  }

  /** Writes some frames. @returns whether there may be more */
  send(): boolean {
    const instance = this.#instance
    const bytes = this.#call(instance.exports.send)
    if (bytes > 0) this.#owner.write(instance.heap, instance.outputAt, instance.outputAt + bytes)
    this.#dispatchEvents(NO_INPUT)
    return bytes > 0
  }

  /**
   * Tells the client to open no more streams. Those under way are still served: the last stream id is only sent after a
   * round trip (RFC 9113, section 6.8).
   * @param onLastStream called at that time
   */
  finish(onLastStream: () => void): void {
    const { goaway, ping } = this.#instance.exports
    // Write the first GOAWAY directly, because nghttp2 would send its own after the PING.
    this.#write(goawayFrame(Http2Error.NONE))
    this.#callAndScheduleSend(ping)
    this.#onPong = () => {
      this.#onPong = undefined
      onLastStream()
      this.#callAndScheduleSend(goaway)
      // Send at once, because nghttp2 accepts new streams until the GOAWAY is sent.
      this.send()
    }
  }

  /** Ends the session with an error. */
  fail(cause: string, code: number = Http2Error.PROTOCOL): void {
    this.#write(goawayFrame(code, cause))
    this.error ??= cause
    this.#owner.hasFrames()
  }

  /** Closes all streams, and frees the memory. */
  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#instance.call(this, this.#instance.exports.close, this.#address, 0, 0)
    this.#engine.releaseInstance(this.#instance)
    const streams = [...this.streams.values()]
    this.streams.clear()
    for (const stream of streams) stream.isClosed = true
    for (const stream of streams) stream.closed(Http2Error.CANCEL)
  }

  queueHeaders(id: number, list: Buffer, then: number): void {
    const instance = this.#instance
    instance.heap.set(list, instance.inputAt)
    this.#callAndScheduleSend(instance.exports.headers, id, then)
  }

  queueData(id: number, bytes: number): void {
    this.#callAndScheduleSend(this.#instance.exports.data, id, bytes)
  }

  queueReset(id: number, code: number): void {
    this.#callAndScheduleSend(this.#instance.exports.reset, id, code)
  }

  queueWindow(id: number, bytes: number): void {
    this.#callAndScheduleSend(this.#instance.exports.consume, id, bytes)
  }

  header(index: number, value: string): void {
    this.#changedHeaders ??= this.#headers.slice()
    this.#changedHeaders[index] = value
  }

  opened(id: number): void {
    this.#headers = this.#changedHeaders ?? this.#headers
    this.#changedHeaders = undefined
    this.streams.set(id, new Http2Stream(this, id, this.#headers))
    this.#events.push(OPENED, id, 0, 0)
  }

  data(id: number, from: number, end: number): void {
    this.#events.push(DATA, id, from, end)
  }

  ended(id: number): void {
    const stream = this.streams.get(id)
    if (stream) stream.isInputEnded = true
    this.#events.push(ENDED, id, 0, 0)
  }

  closed(id: number, code: number): void {
    const stream = this.streams.get(id)
    if (stream) stream.isClosed = true
    this.#events.push(CLOSED, id, code, 0)
  }

  rejected(id: number, code: number): void {
    this.#events.push(REJECTED, id, code, 0)
  }

  ponged(): void {
    this.#events.push(PONGED, 0, 0, 0)
  }

  abandoned(code: number): void {
    this.fail(`the client has reported the error ${ERROR_NAMES[code] ?? code}`)
  }

  fill(id: number, into: Buffer, at: number, length: number): void {
    if ((this.streams.get(id) as Http2Stream).fill(into, at, length)) this.#events.push(SENT, id, 0, 0)
  }

  failed(code: number, reason: string): void {
    this.error ??= `${ERROR_NAMES[code]} ${reason || (CAUSE_BY_ERROR_CODE[code] ?? '')}`.trim()
  }

  #dispatchEvents(input: Buffer): void {
    const events = this.#events
    if (events.length === 0) return
    this.#events = []
    for (let at = 0; at < events.length && this.error === undefined; at += EVENT_LENGTH)
      this.#dispatchEvent(events, at, input)
  }

  #dispatchEvent(events: readonly number[], at: number, input: Buffer): void {
    const kind = events[at]
    const id = events[at + 1] as number
    const value = events[at + 2] as number
    const stream = this.streams.get(id)
    if (kind === PONGED) this.#onPong?.()
    else if (kind === REJECTED) this.#write(resetFrame(id, value))
    else if (!stream) return
    else if (kind === CLOSED) {
      this.streams.delete(id)
      stream.closed(value)
    } else if (stream.isClosed) return
    else if (kind === OPENED) this.#owner.opened(stream)
    else if (kind === DATA) stream.received(input, value, events[at + 3] as number)
    else if (kind === SENT) stream.sent()
    else stream.listener?.inputEnded()
  }

  #write(frame: Buffer): void {
    if (!this.#isClosed && this.error === undefined) this.#owner.write(frame, 0, frame.length)
  }

  #callAndScheduleSend(run: SessionCall, first = 0, second = 0): void {
    this.#call(run, first, second)
    this.#owner.hasFrames()
  }

  /** Runs an engine function for this session. @returns a negative number if the session has ended */
  #call(run: SessionCall, first = 0, second = 0): number {
    if (this.#isClosed || this.error !== undefined) return -1
    const instance = this.#instance
    const result = instance.call(this, run, this.#address, first, second)
    if (instance.fault) this.fail('the engine has failed', Http2Error.INTERNAL)
    else if (result < 0) this.fail(instance.errorText(result))
    return result
  }
}
