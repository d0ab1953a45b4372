import type { Logger, Timer } from '../../base/host.ts'
import type { ResponseBackpressure } from '../../base/peer.ts'
import { InputMemory } from '../memory-account.ts'
import { PeerConnection } from '../peer-connection.ts'
import type { PeerLink } from '../peer-link.ts'
import { type Http2Engine, INPUT_BYTES } from './http2-engine.ts'
import { Http2Session, STREAM_WINDOW_BYTES, STREAMS_MAX } from './http2-session.ts'
import type { Http2Stream } from './http2-stream.ts'
import { InputQueue } from './input-queue.ts'
import { mayBeHttp2, refusalOfHttp1 } from './preface.ts'

/** Memory allowance of an idle HTTP/2 session. Only usage above it is charged to the memory budget. */
const IDLE_SESSION_BYTES = 48 * 1024

/** While the memory budget is almost used up, a connection that holds more than this gets no more. */
const FAIR_SHARE_BYTES = 128 * 1024

/** A request that must be granted memory before the rest of it is read. */
export interface LargeRequest {
  readonly bytes: number
  admitted(): void
}

/** Work that is ready to run: a complete request, or a response that was deferred by backpressure. */
export interface ReadyWork {
  run(): void
}

/**
 * An HTTP/2 connection. Its session reads and writes frames, within the memory and time budgets that all connections
 * share. Subclasses serve the streams.
 */
export abstract class Http2Connection extends PeerConnection implements ResponseBackpressure {
  /** A rate-limited logger. */
  readonly log: Logger
  readonly #link: PeerLink
  readonly #inputQueue = new InputQueue(this.input)
  readonly #engine: Http2Engine
  #session: Http2Session | undefined
  /** The part of the session's memory that is counted in the budget. */
  #sessionBytes = 0
  #streamCount = 0
  readonly #ready: ReadyWork[] = []
  /** Large requests, which are read one at a time. */
  readonly #largeRequests: LargeRequest[] = []
  #isLargeAdmitted = false
  #unreadBytes = 0
  /** Monotonic time at which the client last made progress reading responses, or had none to read. */
  #lastReadProgressMs = 0
  #isRunning = false
  /** Whether a deferred send of the pending frames is scheduled. */
  #isSendScheduled = false
  /** Whether frames wait until the client has read the output. */
  #awaitsReader = false
  #isEnded = false
  #refusedCount = 0
  #onClosed: (() => void)[] = []
  #unusedTimer: Timer | undefined

  constructor(link: PeerLink, engine: Http2Engine) {
    super(link)
    this.#engine = engine
    this.#link = link
    this.log = link.log
  }

  /** Called with each new stream. */
  protected abstract opened(stream: Http2Stream): void

  /** Error text for a client that speaks another protocol than HTTP/2 on this port. */
  protected abstract get wrongProtocolAdvice(): string

  /** Ends the long-lived streams, because the client must reconnect. */
  protected abstract endLongStreams(): void

  /** Whether the connection serves no more streams. Its socket may still be open. */
  get isEnded(): boolean {
    return this.#isEnded
  }

  get streamCount(): number {
    return this.#streamCount
  }

  /** Called with 1 when a stream gets a listener, and with -1 when that stream is closed. */
  countStreams(count: number): void {
    if (count > 0 && this.#refusedCount > 0) this.#refusedCount--
    this.#streamCount += count
  }

  /** Counts a stream refused for lack of memory. Refusals have their own limit, as the stream limit misses them. */
  countRefusal(): void {
    if (++this.#refusedCount > STREAMS_MAX)
      this.#session?.fail(
        `the client has gone on opening streams after ${STREAMS_MAX} were refused for lack of memory`,
      )
  }

  override endLateRequests(nowMs: number): boolean {
    let hasEnded = false
    for (const { listener } of this.#session?.streams.values() ?? [])
      if (listener?.endIfLate(nowMs)) hasEnded = true
    return hasEnded
  }

  /** Whether requests that need more memory must be refused, to leave some for other connections. */
  get hasUsedItsShare(): boolean {
    return this.#link.budget?.memory.isNearlyFull === true && this.heldBytes > FAIR_SHARE_BYTES
  }

  /** Runs a request's work when the turn has time left and the client has read enough of its responses. */
  whenReady(work: ReadyWork): void {
    this.#ready.push(work)
    this.handleMore()
  }

  /** Whether the client has too many unread response bytes, including those held back by HTTP/2 flow control. */
  get isTight(): boolean {
    const { budget, limits } = this.#link
    return this.#unreadBytes > (budget?.memory.isScarce ? STREAM_WINDOW_BYTES : limits.unreadBytesMax)
  }

  defers(_bytes: number, retry: () => void): boolean {
    if (!this.#isRunning) this.#ready.push({ run: retry })
    return !this.#isRunning
  }

  /** Asks for a large request's memory. Call `releaseLarge` afterwards. */
  admitLarge(request: LargeRequest): void {
    this.#largeRequests.push(request)
    if (!this.#admitNextLargeRequest()) this.handleMore()
  }

  /** Called when a large request is complete, or its stream is closed. */
  releaseLarge(request: LargeRequest): void {
    const index = this.#largeRequests.indexOf(request)
    if (index < 0) return
    this.#largeRequests.splice(index, 1)
    if (index > 0) return
    this.#isLargeAdmitted = false
    if (this.input instanceof InputMemory) this.input.handled()
    this.handleMore()
  }

  /** Counts response bytes as unread. A negative number means that they were sent or dropped. */
  countUnread(bytes: number): void {
    if (bytes < 0) this.#lastReadProgressMs = this.lastActiveMs
    else if (this.#unreadBytes === 0 && !this.#awaitsReader)
      this.#lastReadProgressMs = this.#link.clock.monoMs()
    this.#unreadBytes += bytes
    this.countMemory(bytes)
    if (bytes < 0 && this.#ready.length > 0) this.handleMore()
  }

  /** Whether all responses are sent, other than those of long polls. */
  get isIdle(): boolean {
    return (
      !this.#isSendScheduled &&
      this.inFlightCount + this.#ready.length + this.#unreadBytes + this.output.bytes === 0
    )
  }

  override get requestBeganMs(): number | undefined {
    return this.#unreadBytes > 0 || this.#awaitsReader ? this.#lastReadProgressMs : super.requestBeganMs
  }

  /** Asks the client to connect again, and closes when its streams have ended. */
  override finish(): Promise<void> {
    if (this.isClosed) return Promise.resolve()
    const closed = new Promise<void>((resolve) => void this.#onClosed.push(resolve))
    if (!this.#session) this.end()
    else if (this.#onClosed.length === 1)
      this.#session.finish(() => this.whenReady({ run: () => this.endLongStreams() }))
    return closed
  }

  override end(): void {
    if (this.#isEnded) return
    this.#isEnded = true
    this.#sendFrames()
    this.#closeSession()
    super.end()
  }

  /** Calls `finish` if no stream is open after a delay. Each call replaces the previous timer. */
  finishIfUnused(afterMs: number): void {
    this.#unusedTimer?.cancel()
    if (this.isClosed) return
    this.#unusedTimer = this.#link.clock.after(afterMs, () => {
      if (this.#streamCount === 0) void this.finish()
    })
  }

  protected override get partialRequestBytes(): number {
    const headerBytes = this.#sessionBytes > 0 && this.#session?.readsHeaders ? this.#sessionBytes : 0
    return (
      this.#inputQueue.bytes +
      headerBytes +
      (this.#isLargeAdmitted ? (this.#largeRequests[0]?.bytes ?? 0) : 0)
    )
  }

  protected override waitsForPeer(): boolean {
    if (super.waitsForPeer()) return true
    // Time out nothing while a request waits for memory: the server is not reading, so the client is not at fault.
    if (this.#largeRequests.length > 0 && !this.#isLargeAdmitted) return false
    return (
      this.#unreadBytes > 0 ||
      [...(this.#session?.streams.values() ?? [])].some(({ listener }) => listener?.isIncomplete)
    )
  }

  protected override received(chunk: Buffer): void {
    if (this.#isEnded) return
    if (this.#session || this.#inputQueue.bytes > 0 || mayBeHttp2(chunk)) this.#inputQueue.add(chunk)
    else this.#refuseWrongProtocol(chunk)
  }

  protected override handleNext(): boolean {
    if (this.#isEnded) {
      this.#inputQueue.clear()
      return false
    }
    if (this.#admitNextLargeRequest() || this.#runNext()) return true
    if (this.#inputQueue.bytes === 0) {
      this.#inputQueue.copyBorrowed()
      return false
    }
    this.countSlowRequest()
    this.#session ??= this.#createSession()
    this.#session.receive(this.#inputQueue.take(INPUT_BYTES))
    this.#countSessionMemory()
    return true
  }

  protected override copyUnhandledInput(): void {
    this.#inputQueue.copyBorrowed()
  }

  protected override releaseInputBuffers(): void {
    this.#inputQueue.clear()
  }

  protected override closed(): void {
    this.#unusedTimer?.cancel()
    this.#closeSession()
    for (const callback of this.#onClosed) callback()
  }

  #createSession(): Http2Session {
    return new Http2Session(this.#engine, {
      opened: (stream) => this.opened(stream),
      hasFrames: () => this.#scheduleSend(),
      write: (bytes, from, end) => {
        this.output.append(bytes, from, end)
        this.markDirty()
      },
    })
  }

  #scheduleSend(): void {
    if (
      this.#isSendScheduled ||
      (this.#awaitsReader && this.isBackedUp(this.#link.limits.unreadBytesMax / 2))
    )
      return
    this.#isSendScheduled = true
    this.#link.turn.addSend(this.#sendLater)
  }

  readonly #sendLater = (): void => {
    const session = this.#session
    const isDone = this.#sendFrames()
    this.#isSendScheduled = false
    this.#countSessionMemory()
    if (session?.isOver) this.end()
    else if (!isDone && !this.#awaitsReader) {
      this.#awaitsReader = true
      if (this.#unreadBytes === 0) this.#lastReadProgressMs = this.#link.clock.monoMs()
      this.whenWritten(() => {
        this.#awaitsReader = false
        this.#scheduleSend()
      })
    }
  }

  /** Writes the pending frames. @returns false if the client must read first */
  #sendFrames(): boolean {
    while (this.#session?.send()) if (this.isBackedUp()) return false
    return true
  }

  #countSessionMemory(): void {
    const bytes = Math.max((this.#session?.bytes ?? 0) - IDLE_SESSION_BYTES, 0)
    this.countMemory(bytes - this.#sessionBytes)
    this.#sessionBytes = bytes
  }

  #closeSession(): void {
    const session = this.#session
    this.#isEnded = true
    this.#session = undefined
    this.#ready.length = 0
    if (!session) return
    session.close()
    this.#countSessionMemory()
    const { error, fault } = session
    const peer = this.address
    if (fault)
      this.log.error({ peer, err: fault }, 'closed a connection because the engine for HTTP/2 has failed')
    else if (error) this.log.warn({ peer, error }, 'closed a connection that broke the rules of HTTP/2')
  }

  #refuseWrongProtocol(first: Buffer): void {
    const response = refusalOfHttp1(first, this.wrongProtocolAdvice)
    if (response) this.output.append(response)
    this.log.warn(
      { peer: this.address },
      `closed a connection that does not use HTTP/2. ${this.wrongProtocolAdvice}`,
    )
    this.end()
  }

  #admitNextLargeRequest(): boolean {
    const [first] = this.#largeRequests
    if (!first || this.#isLargeAdmitted) return false
    if (this.input instanceof InputMemory && !this.input.admits(first.bytes)) return false
    this.#isLargeAdmitted = true
    first.admitted()
    return true
  }

  #runNext(): boolean {
    const work = this.isTight ? undefined : this.#ready.shift()
    if (!work) return false
    // Check the time budget next, because even a small request can take long, for example if it is compressed.
    if (this.#ready.length > 0) this.countSlowRequest()
    this.#isRunning = true
    try {
      work.run()
    } finally {
      this.#isRunning = false
    }
    return true
  }
}
