import { type Buffers, NEW_BUFFERS } from '../base/buffers.ts'
import { messageOf } from '../base/errors.ts'
import { Charge, HeapBudget, type MemoryKind } from '../base/heap-budget.ts'
import type { Connection, ConnectionEvents, Endpoint } from '../base/host.ts'
import type { WaitingPeer } from '../base/peer.ts'
import { beginsWithProxyHeader, UNEXPECTED_PROXY_HEADER } from '../base/proxy-signature.ts'
import { DeferredResponses, type Responder } from './deferred-responses.ts'
import { HeldConnection } from './held-connection.ts'
import { type AccountOwner, CountedBuffers, InputMemory, MemoryAccount } from './memory-account.ts'
import { SMALL_ITEM_BYTES } from './memory-budget.ts'
import { Output } from './output.ts'
import type { PeerLink } from './peer-link.ts'
import { ReleasedConnection } from './released-connection.ts'
import type { TurnShare } from './turn-share.ts'

/** The clock is read after this many steps. A request is a step, and so are 4 KiB of input or output. */
const STEPS_PER_READING = 16
const STEP_BYTES_SHIFT = 12

/** Before the first of these readings, a connection may exceed its time by this much. */
const OVERRUN_MS_MAX = 1

/** Requests of up to this size may use the reserve of a turn. */
const LITTLE_BYTES = 2048

/** Output is sent at the end of the turn. Its time is estimated in advance. */
const SENT_BYTES_PER_MS = 1_000_000

/**
 * Connection of any protocol: it reads requests, and sends responses now or later. All output of a
 * turn is sent in one write. Reading pauses if the peer sends too much or does not read, and if all
 * connections together lack memory or time. Subclasses define the framing.
 */
export abstract class PeerConnection implements WaitingPeer {
  readonly id: number
  readonly address: string
  /** A program that connects to an address of its own machine has this address too. */
  readonly isLocal: boolean
  readonly isRelayed: boolean
  readonly remote: Endpoint
  readonly local: Endpoint
  /** Bytes to send. Call `markDirty` after writing to it. */
  readonly output: Output
  /** Monotonic time of the last traffic. */
  lastActiveMs: number
  readonly room: DeferredResponses | undefined
  /** Subclasses take the memory for incomplete requests from here. */
  protected readonly input: InputMemory | Buffers
  readonly #account: MemoryAccount | undefined
  readonly #time: TurnShare | undefined
  readonly #parts: PeerLink
  readonly #connection: Connection
  readonly #hooks: ConnectionEvents & AccountOwner & Responder
  /** Gets the events of the socket after `handOver`. */
  #heir: ConnectionEvents | undefined
  #inFlight = 0
  #inFlightBytes = 0
  #isNew = true
  #isDirty = false
  /** Whether the unread output includes a write that alone exceeds `unreadBytesMax`. */
  #hasLargeWrite = false
  #isPaused = false
  #isWorking = false
  /** Number of requests that later ones must not overtake. */
  #exclusiveCount = 0
  /** Set if the connection was lost during such a request, or `outlastsSocket`. */
  #closeLater: (() => void) | undefined
  /** Whether it waits for time in a turn, and whether it has had some since the last data arrived. */
  #isInLine = false
  #hasHadTime = false
  #steps = 0
  /** Bytes that were received, or passed to the connection. */
  #passedBytes = 0
  /** Bytes of output that the connection has copied, and of requests that handlers keep. */
  #copiedBytes = 0
  #keptBytes = 0
  #isDestroyed = false
  /**
   * Set after `finish`. Called when all requests in flight have responses, or the connection is
   * closed.
   */
  #onFinished: (() => void) | undefined
  #isClosed = false
  #requestBeganMs = 0
  #writtenCallbacks: (() => void)[] = []

  constructor(link: PeerLink) {
    const { connection } = link
    this.id = link.id
    this.#connection = connection
    this.#parts = link
    this.remote = connection.remote
    this.local = connection.local
    this.address = `${connection.remote.host}:${connection.remote.port}`
    this.isRelayed = connection.isRelayed ?? false
    this.isLocal = connection.remote.host === connection.local.host
    this.lastActiveMs = link.clock.monoMs()
    const { budget, pool } = link
    this.#hooks = new PeerConnection.#Hooks(this)
    const account = budget && new MemoryAccount(budget.memory, this.#hooks)
    this.#account = account
    this.#time = budget?.time
    this.output = new Output(account ? new CountedBuffers(pool, account) : pool)
    this.input = account ? new InputMemory(budget.buffers, account) : NEW_BUFFERS
    this.room = account && new DeferredResponses(account, this.#hooks)
  }

  /**
   * Adds received bytes. They are valid until the following calls of `handleNext` have returned.
   */
  protected abstract received(chunk: Buffer): void

  /**
   * Handles the next complete request.
   * @returns whether there was one
   * @throws when the bytes are invalid; the connection is closed then
   */
  protected abstract handleNext(): boolean

  /** Number of bytes of an incomplete request. */
  protected abstract get restBytes(): number

  /**
   * Copies the remaining received bytes, because reading pauses. Not needed if `received` makes
   * copies.
   */
  protected keepRest(): void {}

  /** Whether `handleNext` leaves received bytes unhandled. Reading then pauses until `handleMore`. */
  protected get isStalled(): boolean {
    return false
  }

  /** Returns the memory of `input`, because no more requests are handled. */
  protected dropRest(): void {}

  /** Called when the socket has closed. @returns whether received requests still wait. `destroy` must follow them */
  protected outlastsSocket(): boolean {
    return false
  }

  /** Called when the connection is closed, before `onClosed`. */
  protected closed(_error: Error | undefined): void {}

  /** Starts reading. Call it at the end of the constructor. */
  protected start(): void {
    this.#connection.start(this.#account ? this.#hooks : boundEvents(this.#hooks))
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** See `Connection.isFromGroup`. */
  get isFromGroup(): boolean {
    return this.#connection.isFromGroup ?? false
  }

  /** Number of sent bytes that the kernel has not accepted. */
  get unsentBytes(): number {
    return this.output.bytes + this.#connection.bufferedBytes
  }

  /** Monotonic time since when a request is incomplete, or undefined if none is. */
  get requestBeganMs(): number | undefined {
    return this.restBytes > 0 ? this.#requestBeganMs : undefined
  }

  /** For protocols whose requests can end one by one. @returns whether any has */
  endLateRequests(_nowMs: number): boolean {
    return false
  }

  /** Number of requests whose responses are sent later, without long polls. */
  protected get inFlightCount(): number {
    return this.#inFlight
  }

  /** Called for a request whose response is sent later. */
  began(): void {
    this.#inFlight++
  }

  /** Whether later requests wait for an exclusive one. */
  protected get isHeldBack(): boolean {
    return this.#exclusiveCount > 0
  }

  /**
   * Handles no further request until this work has ended. The end of the connection does not overtake it
   * either. Call it while its request is handled.
   */
  async exclusive<T>(work: Promise<T>): Promise<T> {
    this.#exclusiveCount++
    this.began()
    try {
      return await work
    } finally {
      this.#exclusiveCount--
      this.ended()
      this.#closeLater?.()
    }
  }

  /** Counts the bytes of a handled request, to limit the memory of requests in flight. */
  protected countRequest(bytes: number): void {
    this.#steps += bytes >> STEP_BYTES_SHIFT
    if (this.#inFlight > 0) this.#inFlightBytes += bytes
  }

  /** Called for a request that may take long, whatever its size. */
  countSlowRequest(): void {
    this.#steps += STEPS_PER_READING
  }

  /** Counts the copy of a request that waits, or with a negative number, its end. */
  countKept(bytes: number): void {
    this.#keptBytes += bytes
    this.#account?.count(bytes)
    if (bytes < 0 && this.#isPaused) this.wake()
  }

  /** Memory that is counted for this connection. */
  get heldBytes(): number {
    return this.#account?.heldBytes ?? 0
  }

  /** Counts other memory of a request or response, or with a negative number, its end. */
  countMemory(bytes: number): void {
    this.#account?.count(bytes)
  }

  /** For what outlasts its request, such as a consumer. It ends with the connection at the latest. */
  chargeOf(kind: MemoryKind): Charge {
    return this.#account?.chargeOf(kind) ?? new Charge(new HeapBudget(), kind)
  }

  /** Calls `handleNext` now or soon, for a request that has become complete without new data. */
  protected handleMore(): void {
    if (this.#isWorking || this.#isInLine || this.#isOver()) return
    if (this.#isPaused) this.wake()
    else this.#work(this.#time?.leftMs ?? Number.POSITIVE_INFINITY, this.#parts.clock.monoMs())
  }

  /** Called when a request that was reported with `began` has its response. */
  ended(): void {
    this.#inFlight--
    if (this.#inFlight === 0) this.#inFlightBytes = 0
    if (this.#onFinished) this.#finishIfIdle()
    else if (this.#isPaused) this.wake()
  }

  /**
   * Calls back when the kernel has accepted everything that was sent so far, or the connection is
   * closed. Never calls back synchronously.
   */
  whenWritten(callback: () => void): void {
    this.#writtenCallbacks.push(callback)
    this.markDirty()
  }

  /** Sends `output` at the end of this turn. */
  markDirty(): void {
    if (this.#isDirty) return
    this.#isDirty = true
    this.#parts.turn.addWrite(this.#flush)
  }

  /** Sends `output` at once if memory runs out. The caller must allow that, and must still call `markDirty`. */
  protected sendIfNearlyFull(): void {
    if (!this.#account?.budget.isNearlyFull || this.#isClosed) return
    this.#passedBytes += this.output.bytes
    this.output.flush(this.#connection)
  }

  /**
   * Accepts no more requests, and closes when those in flight have responses. Does not wait for
   * long polls.
   */
  finish(): Promise<void> {
    this.#connection.pause()
    this.room?.retryAll()
    return new Promise((resolve) => {
      this.#onFinished = () => {
        this.end()
        resolve()
      }
      if (this.#inFlight === 0) this.#onFinished()
    })
  }

  /** Sends the output, then closes. */
  end(): void {
    if (this.#isClosed) return
    this.#flush()
    this.#connection.end()
  }

  /** Closes at once. */
  destroy(): void {
    if (this.#heir) return
    this.#isDestroyed = true
    this.#connection.destroy()
    if (this.#closeLater) this.#parts.turn.addWork(this.#closeLater)
  }

  /**
   * Ends this object, but leaves the socket open for another owner. One with unsent output is closed.
   * @param unread the first bytes that the owner gets
   */
  protected handOver(unread: Buffer): Connection {
    const released = new ReleasedConnection(this.#connection)
    const held = new HeldConnection(released, this.#parts.clock)
    this.#flush()
    if (this.unsentBytes > 0) this.destroy()
    this.#heir = released.events
    if (unread.length > 0) this.#heir?.data(unread)
    this.#isDestroyed = true
    this.#closed(undefined)
    return held
  }

  #data(chunk: Buffer): void {
    if (this.#isNew && beginsWithProxyHeader(chunk)) {
      this.#parts.log.warn({ peer: this.address }, UNEXPECTED_PROXY_HEADER)
      this.destroy()
      return
    }
    this.#isNew = false
    const nowMs = this.#parts.clock.monoMs()
    this.lastActiveMs = nowMs
    if (this.restBytes === 0) this.#requestBeganMs = nowMs
    this.#passedBytes += chunk.length
    this.#hasHadTime = false
    this.received(chunk)
    const allowedMs = this.#allowedMs(chunk)
    if (allowedMs > 0 || chunk.length > LITTLE_BYTES) this.#work(allowedMs, nowMs)
    else this.#work(this.#time?.reserveMs ?? 0, nowMs, true)
  }

  /** Data that waits takes memory. If little is left, a long turn is better than closing connections. */
  #allowedMs(chunk: Buffer): number {
    const isUrgent = chunk.length > SMALL_ITEM_BYTES && this.#account?.budget.isNearlyFull
    return this.#time && !isUrgent ? this.#time.leftMs : Number.POSITIVE_INFINITY
  }

  /**
   * The response of the last request may be written later in this turn, so the connection closes at
   * its end.
   */
  #finishIfIdle(): void {
    if (this.#inFlight === 0 && this.#onFinished) this.#parts.turn.addSend(this.#onFinished)
  }

  #drained(): void {
    const { bufferedBytes } = this.#connection
    this.output.drained(bufferedBytes)
    if (bufferedBytes > 0 || this.#copiedBytes > 0) {
      const copiedBytes = Math.max(bufferedBytes - this.output.lentBytes, 0)
      this.#account?.count(copiedBytes - this.#copiedBytes)
      this.#copiedBytes = copiedBytes
    }
    if (this.unsentBytes === 0) this.room?.written()
    this.wake()
    this.#callWritten()
  }

  /** Creates the responses that have waited, and handles requests, until something is lacking. */
  #work(allowedMs: number, beganMs: number, isReserve = false): void {
    const { clock, log } = this.#parts
    const sendingMs = this.#sendingMs()
    this.#isWorking = true
    try {
      const outcome = allowedMs > 0 ? this.#handleUntil(beganMs + sendingMs + allowedMs) : 'late'
      if (outcome === 'late') this.#waitForTime()
      if (outcome !== 'done') {
        this.#isPaused = true
        this.keepRest()
        this.#connection.pause()
      } else this.#isPaused = false
    } catch (error) {
      log.warn(
        { peer: this.address, error: messageOf(error) },
        'closed a connection that sent an invalid request',
      )
      this.destroy()
    }
    this.#isWorking = false
    if (this.#isClosed || this.#isDestroyed) this.dropRest()
    this.#time?.spend(clock.monoMs() - beganMs + Math.max(this.#sendingMs() - sendingMs, 0), isReserve)
    this.#account?.budget.enforce()
  }

  #handleUntil(endMs: number): 'done' | 'full' | 'late' {
    const request = this.#account?.request
    // others may wait for the memory of this request, so nothing holds it up
    let isGranted = request !== undefined && request.grantedBytes > 0
    // output from before is no work of this call
    this.#steps = -(this.output.bytes >> STEP_BYTES_SHIFT)
    for (let count = 0; !this.#isOver() && this.#exclusiveCount === 0; count++) {
      if (count > 0 && count < STEPS_PER_READING && this.#isFarTooLate(count, endMs)) return 'late'
      if (this.#isLate(endMs)) return 'late'
      const outcome = isGranted ? this.#handleOne() : this.#step()
      if (outcome) return outcome
      isGranted = false
    }
    return 'full'
  }

  /** Reads the clock after 1, 2, 4 and 8 requests. Each can take milliseconds, such as a send to thousands of queues. */
  #isFarTooLate(count: number, endMs: number): boolean {
    if ((count & (count - 1)) !== 0 || !this.#time || this.restBytes === 0) return false
    const isLate = this.#parts.clock.monoMs() >= endMs + OVERRUN_MS_MAX
    this.#hasHadTime ||= isLate
    return isLate
  }

  #isLate(endMs: number): boolean {
    const outputSteps = this.output.bytes >> STEP_BYTES_SHIFT
    if (this.#steps++ + outputSteps < STEPS_PER_READING || !this.#time) return false
    this.#steps = -outputSteps
    this.#hasHadTime = true
    return this.#parts.clock.monoMs() + this.#sendingMs() >= endMs
  }

  /** @returns why nothing was done; undefined if something was */
  #step(): 'done' | 'full' | undefined {
    if (this.room?.isEmpty !== false) return this.#isFull() ? 'full' : this.#handleOne()
    this.#steps += STEPS_PER_READING / 4
    return this.room.runNext() ? undefined : 'full'
  }

  #handleOne(): 'done' | 'full' | undefined {
    if (!this.handleNext()) return this.#account?.request.isWaiting || this.isStalled ? 'full' : 'done'
    // the rest of this chunk has just arrived: a peer that always has an incomplete request is
    // not slow
    this.#requestBeganMs = Math.max(this.#requestBeganMs, this.lastActiveMs)
    return undefined
  }

  #sendingMs(): number {
    return this.output.bytes / SENT_BYTES_PER_MS
  }

  /** Whether no more requests are handled. */
  #isOver(): boolean {
    return this.#onFinished !== undefined || this.#isClosed || this.#isDestroyed
  }

  /** Whether the peer has reached a limit. */
  #isFull(): boolean {
    const { limits } = this.#parts
    return (
      this.#inFlight >= limits.inFlightMax ||
      this.#inFlightBytes > limits.inFlightBytesMax ||
      (this.#keptBytes > SMALL_ITEM_BYTES && this.#account?.budget.isScarce === true) ||
      this.isBackedUp()
    )
  }

  /** Whether the peer must send or read before memory is free. It may be closed if it stalls then. */
  protected waitsForPeer(): boolean {
    return this.#connection.bufferedBytes > 0 || (!this.#isPaused && this.restBytes > 0)
  }

  /** Whether the peer must read its output before it gets more. `wake` must follow when that has ended. */
  isBackedUp(bytesMax: number = this.#parts.limits.unreadBytesMax): boolean {
    const { bufferedBytes } = this.#connection
    const bytes = this.output.bytes + bufferedBytes
    if (bytes > bytesMax) return true
    return (bufferedBytes > 0 || bytes > SMALL_ITEM_BYTES / 2) && this.#account?.budget.isScarce === true
  }

  /**
   * Continues if there is a reason to. It waits for half of the limits, so that a busy connection does
   * not pause and resume with every response.
   */
  protected wake(): void {
    if (!this.#isPaused && this.room?.isEmpty !== false) return
    if (this.#isWorking || this.#isInLine || this.#exclusiveCount > 0 || this.#isOver()) return
    const { inFlightMax, inFlightBytesMax, unreadBytesMax } = this.#parts.limits
    const isBusy = this.#inFlight > inFlightMax / 2 || this.#inFlightBytes > inFlightBytesMax
    const isHeldUp = (isBusy && this.room?.isEmpty !== false) || this.isBackedUp(unreadBytesMax / 2)
    if (isHeldUp && !this.#account?.request.grantedBytes) return
    if (this.#time) this.#waitForTime()
    else this.#continue(Number.POSITIVE_INFINITY)
  }

  #waitForTime(): void {
    if (this.#isInLine) return
    this.#isInLine = true
    this.#time?.wait(this.#continue, this.#hasHadTime)
  }

  readonly #continue = (allowedMs: number): void => {
    this.#isInLine = false
    if (this.#isOver()) return
    const wasPaused = this.#isPaused
    const nowMs = this.#parts.clock.monoMs()
    // a pause between two requests does not count against the peer
    if (this.restBytes === 0) this.#requestBeganMs = nowMs
    this.#work(allowedMs, nowMs)
    if (wasPaused && !this.#isPaused) this.#connection.resume()
  }

  #evict(): void {
    const account = this.#account as MemoryAccount
    this.#parts.log.warn(
      { peer: this.address, bytes: account.heldBytes, limitBytes: account.budget.limitBytes },
      'closed a connection that held much memory while connectionMemoryBytes was used up. Its client is too slow to send or to read',
    )
    account.close()
    if (!this.#isWorking) this.dropRest()
    this.destroy()
  }

  readonly #flush = (): void => {
    this.#isDirty = false
    if (this.#isClosed) {
      this.output.discard()
      this.#callWritten()
      return
    }
    const { clock, limits, log } = this.#parts
    this.lastActiveMs = clock.monoMs()
    this.#passedBytes += this.output.bytes
    this.#hasLargeWrite =
      this.output.bytes > limits.unreadBytesMax ||
      (this.#hasLargeWrite && this.#connection.bufferedBytes > limits.unreadBytesMax)
    this.output.flush(this.#connection)
    if (this.#connection.bufferedBytes > (this.#hasLargeWrite ? 3 : 2) * limits.unreadBytesMax) {
      log.warn(
        { peer: this.address, bytes: this.#connection.bufferedBytes },
        'closed a connection that does not read its responses',
      )
      this.destroy()
    }
    // `drained` is not called if the kernel accepts everything at once
    this.#drained()
    this.#account?.budget.enforce()
  }

  #callWritten(): void {
    if (this.#writtenCallbacks.length === 0 || (!this.#isClosed && this.unsentBytes > 0)) return
    const callbacks = this.#writtenCallbacks
    this.#writtenCallbacks = []
    for (const callback of callbacks) callback()
  }

  #closed(error: Error | undefined): void {
    if (this.#isClosed) return
    // a peer may close right after its last one-way request
    if ((this.#isInLine || this.#closeLater) && !error)
      this.#work(Number.POSITIVE_INFINITY, this.#parts.clock.monoMs())
    if ((this.#exclusiveCount > 0 && !this.#heir) || (!this.#isDestroyed && this.outlastsSocket())) {
      this.#closeLater = () => this.#closed(error)
      return
    }
    this.#isClosed = true
    this.#account?.close()
    if (!this.#isWorking) this.dropRest()
    this.output.discard()
    this.closed(error)
    this.#callWritten()
    this.#onFinished?.()
    this.#parts.onClosed()
  }

  /** What the socket, the account and the room call. It is one object, because closures cost memory in each idle connection. */
  static readonly #Hooks = class {
    readonly #peer: PeerConnection

    constructor(peer: PeerConnection) {
      this.#peer = peer
    }

    data(chunk: Buffer): void {
      if (this.#peer.#heir) this.#peer.#heir.data(chunk)
      else this.#peer.#data(chunk)
    }

    drained(): void {
      if (this.#peer.#heir) this.#peer.#heir.drained()
      else this.#peer.#drained()
    }

    closed(error: Error | undefined): void {
      if (this.#peer.#heir) this.#peer.#heir.closed(error)
      else this.#peer.#closed(error)
    }

    movedBytes(): number {
      return this.#peer.#passedBytes - this.#peer.#connection.bufferedBytes
    }

    waitsForPeer(): boolean {
      return this.#peer.waitsForPeer()
    }

    evict(): void {
      this.#peer.#evict()
    }

    isBackedUp(): boolean {
      return this.#peer.isBackedUp()
    }

    isWorking(): boolean {
      return this.#peer.#isWorking
    }

    markDirty(): void {
      this.#peer.markDirty()
    }

    wake(): void {
      this.#peer.wake()
    }
  }
}

/** For the connections of clients, which have no account. A user's own `Host` may call the functions without `this`. */
function boundEvents(events: ConnectionEvents): ConnectionEvents {
  return {
    data: (chunk) => events.data(chunk),
    drained: () => events.drained(),
    closed: (error) => events.closed(error),
  }
}
