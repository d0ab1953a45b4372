import {
  type IncomingHttpHeaders,
  performServerHandshake,
  type ServerHttp2Session,
  type ServerHttp2Stream,
} from 'node:http2'
import { MqError, messageOf } from '../../base/errors.ts'
import type { Logger, Timer } from '../../base/host.ts'
import type { ResponseRoom } from '../../base/peer.ts'
import { InputMemory } from '../memory-account.ts'
import { PeerConnection } from '../peer-connection.ts'
import type { PeerLink } from '../peer-link.ts'
import { GoawayWatch, goawayFrame } from './goaway.ts'
import { HeldInput } from './held-input.ts'
import { deferDestroy } from './late-destroy.ts'
import { mayBeHttp2, refusalOfHttp1 } from './preface.ts'
import { SessionSocket } from './session-socket.ts'

export type Http2Stream = ServerHttp2Stream
export type Http2Headers = IncomingHttpHeaders

/** A client holds further requests back. It must be more than the long polls of one client. */
export const STREAMS_MAX = 1024

/** What a client may send on one stream before it is read. */
export const STREAM_WINDOW_BYTES = 128 * 1024

const CONNECTION_WINDOW_BYTES = 1024 * 1024

const SESSION_OPTIONS = {
  settings: {
    maxConcurrentStreams: STREAMS_MAX,
    initialWindowSize: STREAM_WINDOW_BYTES,
    maxHeaderListSize: 16 * 1024,
  },
  // in MB. The budget of all connections applies instead
  maxSessionMemory: 4096,
}

/** The session reads so much in one step. If it responds to a step, it reads no more in that turn. */
const STEP_BYTES = 64 * 1024

/** More input cannot arrive within the windows while the session does not read. */
const HELD_BYTES_MAX = 4 * CONNECTION_WINDOW_BYTES

/** After a GOAWAY of its own, the session would ignore the streams that are under way. */
const SHUTDOWN_NOTICE = goawayFrame('NO_ERROR')

/** A connection with more memory than this gets no more while that of all connections is almost used up. */
const FEW_STREAMS_BYTES = 128 * 1024

/** What `node:http2` means by errors that do not say it. */
const CAUSES: Readonly<Record<string, string>> = {
  INTERNAL_ERROR: 'the client has reset too many streams, or sent invalid frames',
  'Protocol error': `the client has sent an invalid frame, or opened more than ${STREAMS_MAX} streams at once`,
  'Too many invalid HTTP/2 frames': `the client has sent too many invalid frames, or streams beyond the limit of ${STREAMS_MAX}`,
}

/** A request that needs memory before the rest of it is read. */
export interface LargeRequest {
  readonly bytes: number
  admitted(): void
}

/** A stream that a subclass serves. */
export interface ServedStream {
  /** Whether its client has begun a request, and must send more of it. */
  readonly isIncomplete: boolean
  /** Called every few seconds. @returns whether it has ended, because its client is too slow */
  endIfLate(nowMs: number): boolean
}

/**
 * A connection with HTTP/2. `node:http2` reads and writes the frames, within the memory and the time that all
 * connections share. Subclasses serve the streams.
 */
export abstract class Http2Connection extends PeerConnection implements ResponseRoom {
  /** Logs each text only now and then. */
  readonly log: Logger
  readonly #link: PeerLink
  readonly #held = new HeldInput(this.input)
  readonly #goaway = new GoawayWatch()
  readonly #streams = new Set<ServedStream>()
  #socket: SessionSocket | undefined
  #session: ServerHttp2Session | undefined
  /** Requests that are complete, and responses that have waited for room. */
  readonly #ready: (() => void)[] = []
  /** Large requests, which are read one at a time. */
  readonly #large: LargeRequest[] = []
  #isLargeAdmitted = false
  #unreadBytes = 0
  /** Monotonic time at which the client has last read a whole response, or had none to read. */
  #readMs = 0
  #isRunning = false
  #isBroken = false
  #refusedCount = 0
  /** Whether the session gets no more input, and is destroyed at the end of the turn. */
  #isSessionOver = false
  #onClosed: (() => void)[] = []
  #unusedTimer: Timer | undefined

  constructor(link: PeerLink) {
    super(link)
    this.#link = link
    this.log = link.log
  }

  /** Called with each new stream. */
  protected abstract opened(stream: Http2Stream, headers: Http2Headers): void

  /** Tells a client of another protocol what to do. */
  protected abstract get advice(): string

  /** Ends the streams that would stay open for long, because the client must connect again. */
  protected abstract endLongStreams(): void

  get streamCount(): number {
    return this.#streams.size
  }

  /** `removeStream` must follow. */
  addStream(stream: ServedStream): void {
    this.#refusedCount = Math.max(this.#refusedCount - 1, 0)
    this.#streams.add(stream)
  }

  removeStream(stream: ServedStream): void {
    this.#streams.delete(stream)
  }

  /** Called for a stream that is refused for lack of memory. Such streams never reach the limit of open ones. */
  countRefusal(): void {
    if (++this.#refusedCount > STREAMS_MAX)
      this.#broke(
        `the client has gone on opening streams after ${STREAMS_MAX} were refused for lack of memory`,
      )
  }

  override endLateRequests(nowMs: number): boolean {
    let hasEnded = false
    for (const stream of this.#streams) if (stream.endIfLate(nowMs)) hasEnded = true
    return hasEnded
  }

  /** Whether requests that need more memory must be refused, so that other connections have some. */
  get hasUsedItsShare(): boolean {
    return this.#link.budget?.memory.isNearlyFull === true && this.heldBytes > FEW_STREAMS_BYTES
  }

  /** Runs the work for a request when there is time, and when the client has read enough of its responses. */
  whenReady(work: () => void): void {
    this.#ready.push(work)
    this.handleMore()
  }

  /** Whether the client must read first. Unlike `room`, this knows what waits for HTTP/2's flow control. */
  get isTight(): boolean {
    const { budget, limits } = this.#link
    return this.#unreadBytes > (budget?.memory.isScarce ? STREAM_WINDOW_BYTES : limits.unreadBytesMax)
  }

  defers(_bytes: number, retry: () => void): boolean {
    if (!this.#isRunning) this.#ready.push(retry)
    return !this.#isRunning
  }

  /** Asks for the memory of a request. `leaveLarge` must follow. */
  admitLarge(request: LargeRequest): void {
    this.#large.push(request)
    this.handleMore()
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
    else if (this.#unreadBytes === 0) this.#readMs = this.#link.clock.monoMs()
    this.#unreadBytes += bytes
    this.countMemory(bytes)
    if (bytes < 0 && this.#ready.length > 0) this.handleMore()
  }

  /** Whether all responses are sent, other than those of long polls. */
  get isIdle(): boolean {
    return this.inFlightCount + this.#ready.length + this.#unreadBytes + this.output.bytes === 0
  }

  override get requestBeganMs(): number | undefined {
    return this.#unreadBytes > 0 ? this.#readMs : super.requestBeganMs
  }

  /**
   * Asks the client to connect again, and closes when its streams have ended. Streams that are under way are
   * still served: the last one is named only after a round trip (RFC 9113, section 6.8).
   */
  override finish(): Promise<void> {
    if (this.isClosed) return Promise.resolve()
    const session = this.#session
    const closed = new Promise<void>((resolve) => void this.#onClosed.push(resolve))
    if (!session || session.destroyed) this.end()
    else if (this.#onClosed.length === 1) {
      const close = (): void => {
        this.endLongStreams()
        session.close()
      }
      // the session writes whole frames only
      this.#write(SHUTDOWN_NOTICE, () => undefined)
      session.ping(close)
    }
    return closed
  }

  /** Calls `finish` if no stream is open after a time. Each call replaces the one before. */
  finishIfUnused(afterMs: number): void {
    this.#unusedTimer?.cancel()
    if (this.isClosed) return
    this.#unusedTimer = this.#link.clock.after(afterMs, () => {
      if (this.#streams.size === 0) void this.finish()
    })
  }

  protected override get restBytes(): number {
    return this.#held.bytes + (this.#isLargeAdmitted ? (this.#large[0]?.bytes ?? 0) : 0)
  }

  protected override waitsForPeer(): boolean {
    if (super.waitsForPeer()) return true
    // nothing is read while a request waits for memory, not even that the client has room for responses
    if (this.#large.length > 0 && !this.#isLargeAdmitted) return false
    return this.#unreadBytes > 0 || [...this.#streams].some(({ isIncomplete }) => isIncomplete)
  }

  protected override received(chunk: Buffer): void {
    if (!this.#session && !mayBeHttp2(chunk)) this.#refuse(chunk)
    else if (!this.#isBroken && !this.#isSessionOver) {
      this.#session ??= this.#begin()
      this.#held.add(chunk)
    }
  }

  protected override handleNext(): boolean {
    if (this.#admitNext() || this.#runNext()) return true
    const held = this.#held
    if (held.bytes > 0 && this.#socket?.isReading && !this.#isSessionOver) {
      this.countSlowRequest()
      this.#socket.feed(held.take(STEP_BYTES))
      return true
    }
    held.keep()
    if (held.bytes > HELD_BYTES_MAX) throw new MqError('badFrame', "it ignores HTTP/2's flow control")
    return false
  }

  protected override keepRest(): void {
    this.#held.keep()
  }

  protected override dropRest(): void {
    this.#held.clear()
  }

  protected override closed(): void {
    this.#unusedTimer?.cancel()
    this.#ready.length = 0
    this.#socket?.destroy()
    for (const callback of this.#onClosed) callback()
  }

  #begin(): ServerHttp2Session {
    this.#socket = new SessionSocket({
      write: (bytes, done) => this.#write(bytes, done),
      resumed: () => this.#held.bytes > 0 && this.handleMore(),
    })
    const session = performServerHandshake(this.#socket, SESSION_OPTIONS)
    deferDestroy(session, (destroy) => {
      this.#isSessionOver = true
      this.#link.clock.endOfTurn(destroy)
    })
    session.setLocalWindowSize(CONNECTION_WINDOW_BYTES)
    session.on('stream', (stream, headers) => this.opened(stream, headers))
    session.on('error', (error) => this.#broke(messageOf(error)))
    session.on('close', () => {
      // Node.js may keep a session whose settings were never confirmed, and with its listeners this connection
      session.removeAllListeners()
      this.end()
    })
    return session
  }

  #broke(error: string): void {
    if (this.#isBroken) return
    this.#isBroken = true
    const cause = CAUSES[error] ?? error
    this.log.warn({ peer: this.address, error: cause }, 'closed a connection that broke the rules of HTTP/2')
    // a session that fails during a write sends none
    if (!this.#goaway.error) this.#write(goawayFrame('PROTOCOL_ERROR', cause), () => undefined)
    this.whenWritten(() => this.#socket?.destroy())
  }

  #write(bytes: Buffer, done: () => void): void {
    this.#goaway.sent(bytes)
    const { error } = this.#goaway
    // a session that is over reports its error itself
    if (error && !this.#isSessionOver) this.#broke(error)
    if (!this.isClosed) {
      this.output.append(bytes)
      this.markDirty()
    }
    if (!this.isClosed && this.isBackedUp()) this.whenWritten(done)
    else done()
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
      work()
    } finally {
      this.#isRunning = false
    }
    return true
  }
}
