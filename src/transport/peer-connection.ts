import { type Buffers, NEW_BUFFERS } from '../base/buffers.ts'
import { messageOf } from '../base/errors.ts'
import { ConnectionCharge, HeapBudget, type MemoryKind } from '../base/heap-budget.ts'
import type { Connection, ConnectionEvents, Endpoint, TlsFacts } from '../base/host.ts'
import type { WaitingPeer } from '../base/peer.ts'
import { beginsWithProxyHeader, UNEXPECTED_PROXY_HEADER } from '../base/proxy-signature.ts'
import { DeferredResponses, type Responder } from './deferred-responses.ts'
import { HandedOverConnection } from './handed-over-connection.ts'
import { HeldConnection } from './held-connection.ts'
import { type AccountOwner, CountedBuffers, InputMemory, MemoryAccount } from './memory-account.ts'
import { SMALL_ITEM_BYTES } from './memory-budget.ts'
import { Output } from './output.ts'
import type { PeerLink } from './peer-link.ts'
import type { TurnTimeBudget } from './turn-time-budget.ts'

/** The time budget is checked after this many steps. One request, or 4 KiB of input or output, is one step. */
const STEPS_PER_TIME_CHECK = 16
const STEP_BYTES_SHIFT = 12

/** How far a connection may overrun its time slice during its first few requests before it must yield. */
const OVERRUN_MS_MAX = 1

/** Input chunks up to this size may use the extra time that each turn reserves for lightly loaded connections. */
const RESERVE_CHUNK_BYTES_MAX = 2048

/** The assumed send rate, to estimate in advance how long the output takes at the end of the turn. */
const SENT_BYTES_PER_MS = 1_000_000

/**
 * A connection of any protocol: it reads requests, and sends responses now or later. All output of a turn is sent in
 * one write. Reading pauses if the peer sends too much or does not read, or if the shared memory or time budget is used
 * up. Subclasses define the framing.
 */
export abstract class PeerConnection implements WaitingPeer {
  readonly id: number
  readonly address: string
  /** Whether the peer is on this machine: its IP address equals the one that it connected to. */
  readonly isLocal: boolean
  readonly isRelayed: boolean
  readonly remote: Endpoint
  readonly local: Endpoint
  /** Bytes to send. Call `markDirty` after writing to it. */
  readonly output: Output
  /** Monotonic time of the last traffic. */
  lastActiveMs: number
  readonly room: DeferredResponses | undefined
  /** The source of buffers in which subclasses keep incomplete requests. */
  protected readonly input: InputMemory | Buffers
  readonly #account: MemoryAccount | undefined
  readonly #timeBudget: TurnTimeBudget | undefined
  readonly #parts: PeerLink
  readonly #connection: Connection
  readonly #hooks: ConnectionEvents & AccountOwner & Responder
  /** The new owner's handlers, which get the socket's events after `handOver`. */
  #newOwnerEvents: ConnectionEvents | undefined
  #tls: TlsFacts | undefined
  #inFlight = 0
  #inFlightBytes = 0
  #isFirstChunk = true
  #isDirty = false
  /** Whether the unread output includes a write that alone exceeds `unreadBytesMax`. */
  #hasLargeWrite = false
  #isPaused = false
  #isWorking = false
  /** The number of running `exclusive` requests, which later requests must not overtake. */
  #exclusiveCount = 0
  /** The close handling that is postponed because requests were still running or waiting when the socket closed. */
  #closeLater: (() => void) | undefined
  /** Whether the connection waits for its next time slice. */
  #isWaitingForTime = false
  #hasHadTime = false
  #steps = 0
  /** The total bytes received from the socket or written to it. */
  #transferredBytes = 0
  /** Number of unsent output bytes that the socket has copied into its own memory. */
  #copiedBytes = 0
  #retainedBytes = 0
  #isDestroyed = false
  /** Callback of a graceful close. Called when all requests in flight have responses, or the connection is closed. */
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
    this.#timeBudget = budget?.time
    this.output = new Output(account ? new CountedBuffers(pool, account) : pool)
    this.input = account ? new InputMemory(budget.buffers, account) : NEW_BUFFERS
    this.room = account && new DeferredResponses(account, this.#hooks)
  }

  /** Adds received bytes. They are valid until the following calls of `handleNext` have returned. */
  protected abstract received(chunk: Buffer): void

  /**
   * Handles the next complete request.
   * @returns whether there was one
   * @throws when the bytes are invalid; the connection is closed then
   */
  protected abstract handleNext(): boolean

  /** The number of bytes received so far of an incomplete request. */
  protected abstract get partialRequestBytes(): number

  /** Copies the remaining received bytes, because reading pauses. Not needed if `received` makes copies. */
  protected copyUnhandledInput(): void {}

  /** Whether the protocol cannot handle more input for now. Reading then pauses until `handleMore` is called. */
  protected get isStalled(): boolean {
    return false
  }

  /** Releases the buffers from `input`, because no more requests are handled. */
  protected releaseInputBuffers(): void {}

  /** Called when the socket has closed. @returns true to handle the received requests first, then call `destroy` */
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

  /** Known from the first request on. It is cached, because reading a certificate is slow. */
  get tls(): TlsFacts | undefined {
    this.#tls ??= this.#connection.tls
    return this.#tls
  }

  /** Whether the leader of another broker group has relayed this connection. */
  get isFromGroup(): boolean {
    return this.#connection.isFromGroup ?? false
  }

  /** The number of output bytes that the kernel has not accepted. */
  get unsentBytes(): number {
    return this.output.bytes + this.#connection.bufferedBytes
  }

  /** Monotonic time at which the incomplete request began, or undefined if there is none. */
  get requestBeganMs(): number | undefined {
    return this.partialRequestBytes > 0 ? this.#requestBeganMs : undefined
  }

  /** Ends the requests that are too slow, in protocols that can end them singly. @returns whether it ended any */
  endLateRequests(_nowMs: number): boolean {
    return false
  }

  /** The number of requests whose responses are sent later, not counting long polls. */
  protected get inFlightCount(): number {
    return this.#inFlight
  }

  /** Called for a request whose response is sent later. */
  onWaitStart(): void {
    this.#inFlight++
  }

  /** Whether a request is running that later requests must wait for (`exclusive`). */
  protected get isHeldBack(): boolean {
    return this.#exclusiveCount > 0
  }

  /** Handles no further request, and defers closing, until `work` has ended. Call it while handling the request. */
  async exclusive<T>(work: Promise<T>): Promise<T> {
    this.#exclusiveCount++
    this.onWaitStart()
    try {
      return await work
    } finally {
      this.#exclusiveCount--
      this.onWaitEnd()
      this.#closeLater?.()
    }
  }

  /** Counts the bytes of a handled request, to limit the memory of requests in flight. */
  protected countRequest(bytes: number): void {
    this.#steps += bytes >> STEP_BYTES_SHIFT
    if (this.#inFlight > 0) this.#inFlightBytes += bytes
  }

  /** Makes the time budget be checked right after this request, which may take long whatever its size. */
  countSlowRequest(): void {
    this.#steps += STEPS_PER_TIME_CHECK
  }

  /** Charges the copy of a waiting request to the memory budget. A negative number releases it. */
  countRetained(bytes: number): void {
    this.#retainedBytes += bytes
    this.#account?.count(bytes)
    if (bytes < 0 && this.#isPaused) this.wake()
  }

  /** Memory that is counted for this connection. */
  get heldBytes(): number {
    return this.#account?.heldBytes ?? 0
  }

  /** Counts other memory of a request or response. A negative number counts its release. */
  countMemory(bytes: number): void {
    this.#account?.count(bytes)
  }

  /** Returns the heap memory account for client state, such as a consumer. It is released with the connection. */
  chargeOf(kind: MemoryKind): ConnectionCharge {
    return this.#account?.chargeOf(kind) ?? new ConnectionCharge(new HeapBudget(), kind)
  }

  /** Calls `handleNext` now or soon, for a request that has become complete without new data. */
  protected handleMore(): void {
    if (this.#isWorking || this.#isWaitingForTime || this.#hasStoppedHandling()) return
    if (this.#isPaused) this.wake()
    else this.#handlePending(this.#timeBudget?.leftMs ?? Number.POSITIVE_INFINITY, this.#parts.clock.monoMs())
  }

  /** Called when a request that was reported with `onWaitStart` has its response. */
  onWaitEnd(): void {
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

  /** Sends `output` now if memory is nearly full. Call it only where sending is safe, and still call `markDirty`. */
  protected sendIfNearlyFull(): void {
    if (!this.#account?.budget.isNearlyFull || this.#isClosed) return
    this.#transferredBytes += this.output.bytes
    this.output.flush(this.#connection)
  }

  /** Accepts no more requests, and closes when those in flight have responses. Does not wait for long polls. */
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
    if (this.#newOwnerEvents) return
    this.#isDestroyed = true
    this.#connection.destroy()
    if (this.#closeLater) this.#parts.turn.addWork(this.#closeLater)
  }

  /**
   * Ends this object, and returns its open socket for another owner. A socket with unsent output is closed.
   * @param unread the first bytes that the new owner gets
   */
  protected handOver(unread: Buffer): Connection {
    const released = new HandedOverConnection(this.#connection)
    const held = new HeldConnection(released, this.#parts.clock)
    this.#flush()
    if (this.unsentBytes > 0) this.destroy()
    this.#newOwnerEvents = released.events
    if (unread.length > 0) this.#newOwnerEvents?.data(unread)
    this.#isDestroyed = true
    this.#onSocketClosed(undefined)
    return held
  }

  #onData(chunk: Buffer): void {
    if (this.#isFirstChunk && beginsWithProxyHeader(chunk)) {
      this.#parts.log.warn({ peer: this.address }, UNEXPECTED_PROXY_HEADER)
      this.destroy()
      return
    }
    this.#isFirstChunk = false
    const nowMs = this.#parts.clock.monoMs()
    this.lastActiveMs = nowMs
    if (this.partialRequestBytes === 0) this.#requestBeganMs = nowMs
    this.#transferredBytes += chunk.length
    this.#hasHadTime = false
    this.received(chunk)
    const allowedMs = this.#allowedMs(chunk)
    if (allowedMs > 0 || chunk.length > RESERVE_CHUNK_BYTES_MAX) this.#handlePending(allowedMs, nowMs)
    else this.#handlePending(this.#timeBudget?.reserveMs ?? 0, nowMs, true)
  }

  /** Time allowed for handling a chunk. Unlimited for a large one if memory is low, as keeping it costs memory. */
  #allowedMs(chunk: Buffer): number {
    const isUrgent = chunk.length > SMALL_ITEM_BYTES && this.#account?.budget.isNearlyFull
    return this.#timeBudget && !isUrgent ? this.#timeBudget.leftMs : Number.POSITIVE_INFINITY
  }

  /** Closes at the end of the turn if nothing is in flight, because the last response may be written later in it. */
  #finishIfIdle(): void {
    if (this.#inFlight === 0 && this.#onFinished) this.#parts.turn.addSend(this.#onFinished)
  }

  #onDrained(): void {
    const { bufferedBytes } = this.#connection
    this.output.drained(bufferedBytes)
    if (bufferedBytes > 0 || this.#copiedBytes > 0) {
      const copiedBytes = Math.max(bufferedBytes - this.output.lentBytes, 0)
      this.#account?.count(copiedBytes - this.#copiedBytes)
      this.#copiedBytes = copiedBytes
    }
    if (this.unsentBytes === 0) this.room?.onWritten()
    this.wake()
    this.#runWrittenCallbacks()
  }

  /** Builds deferred responses and handles requests, until input, time or memory runs out. */
  #handlePending(allowedMs: number, beganMs: number, isReserve = false): void {
    const { clock, log } = this.#parts
    const sendingMs = this.#estimatedSendMs()
    this.#isWorking = true
    try {
      const outcome = allowedMs > 0 ? this.#handleUntil(beganMs + sendingMs + allowedMs) : 'late'
      if (outcome === 'late') this.#waitForTime()
      if (outcome !== 'done') {
        this.#isPaused = true
        this.copyUnhandledInput()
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
    if (this.#isClosed || this.#isDestroyed) this.releaseInputBuffers()
    this.#timeBudget?.spend(
      clock.monoMs() - beganMs + Math.max(this.#estimatedSendMs() - sendingMs, 0),
      isReserve,
    )
    this.#account?.budget.enforce()
  }

  #handleUntil(endMs: number): 'done' | 'full' | 'late' {
    const request = this.#account?.request
    // A request with granted memory skips backpressure, because others may be waiting for that memory.
    let isGranted = request !== undefined && request.grantedBytes > 0
    // Start the step count below zero, so that output from before this call is not charged to this time slice.
    this.#steps = -(this.output.bytes >> STEP_BYTES_SHIFT)
    for (let count = 0; !this.#hasStoppedHandling() && this.#exclusiveCount === 0; count++) {
      if (count > 0 && count < STEPS_PER_TIME_CHECK && this.#hasOverrunEarly(count, endMs)) return 'late'
      if (this.#isOutOfTime(endMs)) return 'late'
      const outcome = isGranted ? this.#handleOne() : this.#step()
      if (outcome) return outcome
      isGranted = false
    }
    return 'full'
  }

  /** Whether the time slice is overrun. Checked after 1, 2, 4 and 8 requests, because one can take milliseconds. */
  #hasOverrunEarly(count: number, endMs: number): boolean {
    if ((count & (count - 1)) !== 0 || !this.#timeBudget || this.partialRequestBytes === 0) return false
    const isLate = this.#parts.clock.monoMs() >= endMs + OVERRUN_MS_MAX
    this.#hasHadTime ||= isLate
    return isLate
  }

  #isOutOfTime(endMs: number): boolean {
    const outputSteps = this.output.bytes >> STEP_BYTES_SHIFT
    if (this.#steps++ + outputSteps < STEPS_PER_TIME_CHECK || !this.#timeBudget) return false
    this.#steps = -outputSteps
    this.#hasHadTime = true
    return this.#parts.clock.monoMs() + this.#estimatedSendMs() >= endMs
  }

  /** Handles one deferred response or request. @returns why nothing was done; undefined if something was */
  #step(): 'done' | 'full' | undefined {
    if (this.room?.isEmpty !== false) return this.#isAtLimit() ? 'full' : this.#handleOne()
    this.#steps += STEPS_PER_TIME_CHECK / 4
    return this.room.runNext() ? undefined : 'full'
  }

  #handleOne(): 'done' | 'full' | undefined {
    if (!this.handleNext()) return this.#account?.request.isWaiting || this.isStalled ? 'full' : 'done'
    // Restart the request timer, so that a peer whose chunks always end mid-request does not count as slow.
    this.#requestBeganMs = Math.max(this.#requestBeganMs, this.lastActiveMs)
    return undefined
  }

  #estimatedSendMs(): number {
    return this.output.bytes / SENT_BYTES_PER_MS
  }

  /** Whether no more requests are handled. */
  #hasStoppedHandling(): boolean {
    return this.#onFinished !== undefined || this.#isClosed || this.#isDestroyed
  }

  /** Whether the peer has reached a limit, so that reading must pause. */
  #isAtLimit(): boolean {
    const { limits } = this.#parts
    return (
      this.#inFlight >= limits.inFlightMax ||
      this.#inFlightBytes > limits.inFlightBytesMax ||
      (this.#retainedBytes > SMALL_ITEM_BYTES && this.#account?.budget.isScarce === true) ||
      this.isBackedUp()
    )
  }

  /** Whether the peer must send or read before its memory is freed. It may be closed if it stalls then. */
  protected waitsForPeer(): boolean {
    return this.#connection.bufferedBytes > 0 || (!this.#isPaused && this.partialRequestBytes > 0)
  }

  /** Whether the peer must read its output before it gets more. Call `wake` when that is no longer so. */
  isBackedUp(bytesMax: number = this.#parts.limits.unreadBytesMax): boolean {
    const { bufferedBytes } = this.#connection
    const bytes = this.output.bytes + bufferedBytes
    if (bytes > bytesMax) return true
    return (bufferedBytes > 0 || bytes > SMALL_ITEM_BYTES / 2) && this.#account?.budget.isScarce === true
  }

  /**
   * Resumes work if possible. It waits until usage is at half of the limits, so that a busy connection does not pause
   * and resume with every response.
   */
  protected wake(): void {
    if (!this.#isPaused && this.room?.isEmpty !== false) return
    if (this.#isWorking || this.#isWaitingForTime || this.#exclusiveCount > 0 || this.#hasStoppedHandling())
      return
    const { inFlightMax, inFlightBytesMax, unreadBytesMax } = this.#parts.limits
    const isBusy = this.#inFlight > inFlightMax / 2 || this.#inFlightBytes > inFlightBytesMax
    const isHeldUp = (isBusy && this.room?.isEmpty !== false) || this.isBackedUp(unreadBytesMax / 2)
    if (isHeldUp && !this.#account?.request.grantedBytes) return
    if (this.#timeBudget) this.#waitForTime()
    else this.#resumeWithTimeSlice(Number.POSITIVE_INFINITY)
  }

  #waitForTime(): void {
    if (this.#isWaitingForTime) return
    this.#isWaitingForTime = true
    this.#timeBudget?.wait(this.#resumeWithTimeSlice, this.#hasHadTime)
  }

  readonly #resumeWithTimeSlice = (allowedMs: number): void => {
    this.#isWaitingForTime = false
    if (this.#hasStoppedHandling()) return
    const wasPaused = this.#isPaused
    const nowMs = this.#parts.clock.monoMs()
    // A pause between two requests does not count against the peer's time limit.
    if (this.partialRequestBytes === 0) this.#requestBeganMs = nowMs
    this.#handlePending(allowedMs, nowMs)
    if (wasPaused && !this.#isPaused) this.#connection.resume()
  }

  #evict(): void {
    const account = this.#account as MemoryAccount
    this.#parts.log.warn(
      { peer: this.address, bytes: account.heldBytes, limitBytes: account.budget.limitBytes },
      'closed a connection that held much memory while connectionMemoryBytes was used up. Its client is too slow to send or to read',
    )
    account.close()
    if (!this.#isWorking) this.releaseInputBuffers()
    this.destroy()
  }

  readonly #flush = (): void => {
    this.#isDirty = false
    if (this.#isClosed) {
      this.output.discard()
      this.#runWrittenCallbacks()
      return
    }
    const { clock, limits, log } = this.#parts
    this.lastActiveMs = clock.monoMs()
    this.#transferredBytes += this.output.bytes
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
    // Call the drain handler here, because the socket sends no drain event if the kernel accepts all at once.
    this.#onDrained()
    this.#account?.budget.enforce()
  }

  #runWrittenCallbacks(): void {
    if (this.#writtenCallbacks.length === 0 || (!this.#isClosed && this.unsentBytes > 0)) return
    const callbacks = this.#writtenCallbacks
    this.#writtenCallbacks = []
    for (const callback of callbacks) callback()
  }

  #onSocketClosed(error: Error | undefined): void {
    if (this.#isClosed) return
    // Handle the waiting requests first, because a peer may close right after its last one-way request.
    if ((this.#isWaitingForTime || this.#closeLater) && !error)
      this.#handlePending(Number.POSITIVE_INFINITY, this.#parts.clock.monoMs())
    if (
      (this.#exclusiveCount > 0 && !this.#newOwnerEvents) ||
      (!this.#isDestroyed && this.outlastsSocket())
    ) {
      this.#closeLater = () => this.#onSocketClosed(error)
      return
    }
    this.#isClosed = true
    this.#account?.close()
    if (!this.#isWorking) this.releaseInputBuffers()
    this.output.discard()
    this.closed(error)
    this.#runWrittenCallbacks()
    this.#onFinished?.()
    this.#parts.onClosed()
  }

  /** The callbacks for the socket, memory account and deferred responses. A class uses less memory than closures. */
  static readonly #Hooks = class {
    readonly #peer: PeerConnection

    constructor(peer: PeerConnection) {
      this.#peer = peer
    }

    data(chunk: Buffer): void {
      if (this.#peer.#newOwnerEvents) this.#peer.#newOwnerEvents.data(chunk)
      else this.#peer.#onData(chunk)
    }

    drained(): void {
      if (this.#peer.#newOwnerEvents) this.#peer.#newOwnerEvents.drained()
      else this.#peer.#onDrained()
    }

    closed(error: Error | undefined): void {
      if (this.#peer.#newOwnerEvents) this.#peer.#newOwnerEvents.closed(error)
      else this.#peer.#onSocketClosed(error)
    }

    movedBytes(): number {
      return this.#peer.#transferredBytes - this.#peer.#connection.bufferedBytes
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

/** Binds the handlers of a client-side connection, because a user's own `Host` may call them without `this`. */
function boundEvents(events: ConnectionEvents): ConnectionEvents {
  return {
    data: (chunk) => events.data(chunk),
    drained: () => events.drained(),
    closed: (error) => events.closed(error),
  }
}
