import type { Logger, Timer } from '../../base/host.ts'
import type { ResponseRoom } from '../../base/peer.ts'
import { InputMemory } from '../memory-account.ts'
import { PeerConnection } from '../peer-connection.ts'
import type { PeerLink } from '../peer-link.ts'
import { HeldInput } from './held-input.ts'
import { type Http2Engine, INPUT_BYTES } from './http2-engine.ts'
import { Http2Session, STREAM_WINDOW_BYTES, STREAMS_MAX } from './http2-session.ts'
import type { Http2Stream } from './http2-stream.ts'
import { mayBeHttp2, refusalOfHttp1 } from './preface.ts'

/** A session at rest has less memory. The limit of connections bounds this part, and the budget all beyond it. */
const RESTING_SESSION_BYTES = 48 * 1024

/** A connection with more memory than this gets no more while that of all connections is almost used up. */
const FEW_STREAMS_BYTES = 128 * 1024

/** A request that needs memory before the rest of it is read. */
export interface LargeRequest {
  readonly bytes: number
  admitted(): void
}

/** A request that is complete, or a response that has waited for room. */
export interface ReadyWork {
  run(): void
}

/**
 * A connection with HTTP/2. Its session reads and writes the frames, within the memory and the time that all
 * connections share. Subclasses serve the streams.
 */
export abstract class Http2Connection extends PeerConnection implements ResponseRoom {
  /** Logs each text only now and then. */
  readonly log: Logger
  readonly #link: PeerLink
  readonly #held = new HeldInput(this.input)
  readonly #engine: Http2Engine
  #session: Http2Session | undefined
  /** The part of its memory that is counted. */
  #sessionBytes = 0
  #streamCount = 0
  readonly #ready: ReadyWork[] = []
  /** Large requests, which are read one at a time. */
  readonly #large: LargeRequest[] = []
  #isLargeAdmitted = false
  #unreadBytes = 0
  /** Monotonic time at which the client has last read a whole response, or had none to read. */
  #readMs = 0
  #isRunning = false
  /** Whether a call of `#sendLater` will follow. */
  #hasFrames = false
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

  /** Tells a client of another protocol what to do. */
  protected abstract get advice(): string

  /** Ends the streams that would stay open for long, because the client must connect again. */
  protected abstract endLongStreams(): void

  /** Whether it serves no more streams. Its socket may still be open. */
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

  /** Called for a stream that is refused for lack of memory. Such streams never reach the limit of open ones. */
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

  /** Whether requests that need more memory must be refused, so that other connections have some. */
  get hasUsedItsShare(): boolean {
    return this.#link.budget?.memory.isNearlyFull === true && this.heldBytes > FEW_STREAMS_BYTES
  }

  /** Runs the work for a request when there is time, and when the client has read enough of its responses. */
  whenReady(work: ReadyWork): void {
    this.#ready.push(work)
    this.handleMore()
  }

  /** Whether the client must read first. Unlike `room`, this knows what waits for HTTP/2's flow control. */
  get isTight(): boolean {
    const { budget, limits } = this.#link
    return this.#unreadBytes > (budget?.memory.isScarce ? STREAM_WINDOW_BYTES : limits.unreadBytesMax)
  }

  defers(_bytes: number, retry: () => void): boolean {
    if (!this.#isRunning) this.#ready.push({ run: retry })
    return !this.#isRunning
  }

  /** Asks for the memory of a request. `leaveLarge` must follow. */
  admitLarge(request: LargeRequest): void {
    this.#large.push(request)
    if (!this.#admitNext()) this.handleMore()
  }

  /** Called when a large request is complete, or its stream is closed. */
  leaveLarge(request: LargeRequest): void {
    const index = this.#large.indexOf(request)
    if (index < 0) return
    this.#large.splice(index, 1)
    if (index > 0) return
    this.#isLargeAdmitted = false
    if (this.input instanceof InputMemory) this.input.handled()
    this.handleMore()
  }

  /** Counts the bytes of a response, or with a negative number, that they are sent or dropped. */
  countUnread(bytes: number): void {
    if (bytes < 0) this.#readMs = this.lastActiveMs
    else if (this.#unreadBytes === 0 && !this.#awaitsReader) this.#readMs = this.#link.clock.monoMs()
    this.#unreadBytes += bytes
    this.countMemory(bytes)
    if (bytes < 0 && this.#ready.length > 0) this.handleMore()
  }

  /** Whether all responses are sent, other than those of long polls. */
  get isIdle(): boolean {
    return (
      !this.#hasFrames &&
      this.inFlightCount + this.#ready.length + this.#unreadBytes + this.output.bytes === 0
    )
  }

  override get requestBeganMs(): number | undefined {
    return this.#unreadBytes > 0 || this.#awaitsReader ? this.#readMs : super.requestBeganMs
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

  /** Calls `finish` if no stream is open after a time. Each call replaces the one before. */
  finishIfUnused(afterMs: number): void {
    this.#unusedTimer?.cancel()
    if (this.isClosed) return
    this.#unusedTimer = this.#link.clock.after(afterMs, () => {
      if (this.#streamCount === 0) void this.finish()
    })
  }

  protected override get restBytes(): number {
    const headerBytes = this.#sessionBytes > 0 && this.#session?.readsHeaders ? this.#sessionBytes : 0
    return this.#held.bytes + headerBytes + (this.#isLargeAdmitted ? (this.#large[0]?.bytes ?? 0) : 0)
  }

  protected override waitsForPeer(): boolean {
    if (super.waitsForPeer()) return true
    // nothing is read while a request waits for memory, not even that the client has room for responses
    if (this.#large.length > 0 && !this.#isLargeAdmitted) return false
    return (
      this.#unreadBytes > 0 ||
      [...(this.#session?.streams.values() ?? [])].some(({ listener }) => listener?.isIncomplete)
    )
  }

  protected override received(chunk: Buffer): void {
    if (this.#isEnded) return
    if (this.#session || this.#held.bytes > 0 || mayBeHttp2(chunk)) this.#held.add(chunk)
    else this.#refuse(chunk)
  }

  protected override handleNext(): boolean {
    if (this.#isEnded) {
      this.#held.clear()
      return false
    }
    if (this.#admitNext() || this.#runNext()) return true
    if (this.#held.bytes === 0) {
      this.#held.keep()
      return false
    }
    this.countSlowRequest()
    this.#session ??= this.#begin()
    this.#session.receive(this.#held.take(INPUT_BYTES))
    this.#countSession()
    return true
  }

  protected override keepRest(): void {
    this.#held.keep()
  }

  protected override dropRest(): void {
    this.#held.clear()
  }

  protected override closed(): void {
    this.#unusedTimer?.cancel()
    this.#closeSession()
    for (const callback of this.#onClosed) callback()
  }

  #begin(): Http2Session {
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
    if (this.#hasFrames || (this.#awaitsReader && this.isBackedUp(this.#link.limits.unreadBytesMax / 2)))
      return
    this.#hasFrames = true
    this.#link.turn.addSend(this.#sendLater)
  }

  readonly #sendLater = (): void => {
    const session = this.#session
    const isDone = this.#sendFrames()
    this.#hasFrames = false
    this.#countSession()
    if (session?.isOver) this.end()
    else if (!isDone && !this.#awaitsReader) {
      this.#awaitsReader = true
      if (this.#unreadBytes === 0) this.#readMs = this.#link.clock.monoMs()
      this.whenWritten(() => {
        this.#awaitsReader = false
        this.#scheduleSend()
      })
    }
  }

  /** @returns false if the client must read first */
  #sendFrames(): boolean {
    while (this.#session?.send()) if (this.isBackedUp()) return false
    return true
  }

  #countSession(): void {
    const bytes = Math.max((this.#session?.bytes ?? 0) - RESTING_SESSION_BYTES, 0)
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
    this.#countSession()
    const { error, fault } = session
    const peer = this.address
    if (fault)
      this.log.error({ peer, err: fault }, 'closed a connection because the engine for HTTP/2 has failed')
    else if (error) this.log.warn({ peer, error }, 'closed a connection that broke the rules of HTTP/2')
  }

  #refuse(first: Buffer): void {
    const response = refusalOfHttp1(first, this.advice)
    if (response) this.output.append(response)
    this.log.warn({ peer: this.address }, `closed a connection that does not use HTTP/2. ${this.advice}`)
    this.end()
  }

  #admitNext(): boolean {
    const [first] = this.#large
    if (!first || this.#isLargeAdmitted) return false
    if (this.input instanceof InputMemory && !this.input.admits(first.bytes)) return false
    this.#isLargeAdmitted = true
    first.admitted()
    return true
  }

  #runNext(): boolean {
    const work = this.isTight ? undefined : this.#ready.shift()
    if (!work) return false
    // a request of a few bytes can take long, for example with a compressed body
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
