import { messageOf } from '../base/errors.ts'
import type { Clock, Connection, Endpoint, Logger } from '../base/host.ts'
import type { WaitingPeer } from '../base/peer.ts'
import { beginsWithProxyHeader, UNEXPECTED_PROXY_HEADER } from '../base/proxy-signature.ts'
import type { Turn } from '../base/turn.ts'
import type { BufferPool } from './buffer-pool.ts'
import { Output } from './output.ts'

/** Limits of one connection, which protect the server from hostile or broken clients. */
export interface PeerLimits {
  /** Reading pauses at this many requests in flight. Long polls do not count. */
  readonly inFlightMax: number
  /**
   * Reading pauses when requests that arrived while others were in flight exceed this size, until
   * none is in flight.
   */
  readonly inFlightBytesMax: number
  /**
   * Reading pauses when this many bytes of output are not read by the peer. At twice as many, the
   * connection is closed.
   */
  readonly unreadBytesMax: number
}

export const PEER_LIMITS: PeerLimits = {
  inFlightMax: 4096,
  inFlightBytesMax: 16 * 1024 * 1024,
  unreadBytesMax: 8 * 1024 * 1024,
}

/** Parts that the connections of a gateway share. */
export interface PeerParts {
  readonly clock: Clock
  readonly turn: Turn
  readonly log: Logger
  readonly pool: BufferPool
  readonly limits: PeerLimits
}

/** A byte stream with the parts that its connection needs. */
export interface PeerLink extends PeerParts {
  readonly id: number
  readonly connection: Connection
  /** Called once when the connection is closed. */
  readonly onClosed: () => void
}

/**
 * Connection of any protocol: it reads requests, and sends responses now or later. All output of a
 * turn is sent in one write. Reading pauses if the peer sends too much or does not read. Subclasses
 * define the framing.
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
  readonly #parts: PeerLink
  readonly #connection: Connection
  #inFlight = 0
  #inFlightBytes = 0
  #isNew = true
  #isDirty = false
  #isPaused = false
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
    this.output = new Output(link.pool)
    this.lastActiveMs = link.clock.monoMs()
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

  /** Called when the connection is closed, before `onClosed`. */
  protected closed(_error: Error | undefined): void {}

  /** Starts reading. Call it at the end of the constructor. */
  protected start(): void {
    this.#connection.start({
      data: (chunk) => this.#data(chunk),
      drained: () => this.#drained(),
      closed: (error) => this.#closed(error),
    })
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** Number of sent bytes that the kernel has not accepted. */
  get unsentBytes(): number {
    return this.output.bytes + this.#connection.bufferedBytes
  }

  /** Monotonic time since when a request is incomplete, or undefined if none is. */
  get requestBeganMs(): number | undefined {
    return this.restBytes > 0 ? this.#requestBeganMs : undefined
  }

  /** Number of requests whose responses are sent later, without long polls. */
  protected get inFlightCount(): number {
    return this.#inFlight
  }

  /** Called for a request whose response is sent later. */
  began(): void {
    this.#inFlight++
  }

  /** Counts the bytes of a handled request, to limit the memory of requests in flight. */
  protected countRequest(bytes: number): void {
    if (this.#inFlight > 0) this.#inFlightBytes += bytes
  }

  /** Called when a request that was reported with `began` has its response. */
  ended(): void {
    this.#inFlight--
    if (this.#inFlight === 0) this.#inFlightBytes = 0
    if (this.#onFinished) this.#finishIfIdle()
    else if (this.#isPaused) this.#resumeIfPossible()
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
    this.#parts.turn.addSend(this.#flush)
  }

  /**
   * Accepts no more requests, and closes when those in flight have responses. Does not wait for
   * long polls.
   */
  finish(): Promise<void> {
    this.#connection.pause()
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
    this.#connection.destroy()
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
    this.received(chunk)
    this.#readRequests()
  }

  /**
   * The response of the last request may be written later in this turn, so the connection closes at
   * its end.
   */
  #finishIfIdle(): void {
    if (this.#inFlight === 0 && this.#onFinished) this.#parts.turn.addSend(this.#onFinished)
  }

  #drained(): void {
    if (this.#connection.bufferedBytes === 0) this.output.drained()
    this.#resumeIfPossible()
    this.#callWritten()
  }

  #readRequests(): void {
    try {
      while (!this.#isFull()) {
        if (!this.handleNext()) return
        // the rest of this chunk has just arrived: a peer that always has an incomplete request is
        // not slow
        this.#requestBeganMs = this.lastActiveMs
      }
      this.#isPaused = true
      this.keepRest()
      this.#connection.pause()
    } catch (error) {
      this.#parts.log.warn(
        { peer: this.address, error: messageOf(error) },
        'closed a connection that sent an invalid request',
      )
      this.destroy()
    }
  }

  /** Whether the peer has reached a limit. */
  #isFull(): boolean {
    const { limits } = this.#parts
    return (
      this.#inFlight >= limits.inFlightMax ||
      this.#inFlightBytes > limits.inFlightBytesMax ||
      this.unsentBytes > limits.unreadBytesMax ||
      this.#onFinished !== undefined ||
      this.#isClosed
    )
  }

  /**
   * Continues at half of the limits, so that a busy connection does not pause and resume with every
   * response.
   */
  #resumeIfPossible(): void {
    const { inFlightMax, inFlightBytesMax, unreadBytesMax } = this.#parts.limits
    if (!this.#isPaused || this.#isClosed || this.#onFinished || this.#inFlightBytes > inFlightBytesMax)
      return
    if (this.#inFlight > inFlightMax / 2 || this.unsentBytes > unreadBytesMax / 2) return
    this.#isPaused = false
    this.#readRequests()
    if (!this.#isPaused) this.#connection.resume()
  }

  readonly #flush = (): void => {
    this.#isDirty = false
    if (this.#isClosed) {
      this.#callWritten()
      return
    }
    this.lastActiveMs = this.#parts.clock.monoMs()
    this.output.flush(this.#connection)
    if (this.#connection.bufferedBytes > 2 * this.#parts.limits.unreadBytesMax) {
      this.#parts.log.warn(
        { peer: this.address, bytes: this.#connection.bufferedBytes },
        'closed a connection that does not read its responses',
      )
      this.destroy()
    }
    // `drained` is not called if the kernel accepts everything at once
    this.#drained()
  }

  #callWritten(): void {
    if (this.#writtenCallbacks.length === 0 || (!this.#isClosed && this.unsentBytes > 0)) return
    const callbacks = this.#writtenCallbacks
    this.#writtenCallbacks = []
    for (const callback of callbacks) callback()
  }

  #closed(error: Error | undefined): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.closed(error)
    this.#callWritten()
    this.#onFinished?.()
    this.#parts.onClosed()
  }
}
