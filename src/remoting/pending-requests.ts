import { MqError } from '../base/errors.ts'
import type { Clock, Timer } from '../base/host.ts'
import type { HeaderScan } from '../protocol/frame/header-scan.ts'

/** Receives the outcome of a request. Exactly one of its methods is called, once. */
export interface ResponseListener {
  /**
   * Called with the response. `header` was just scanned, and the body is in `header.buffer`. Both
   * are valid only until this returns, so copy what is kept. It must not throw.
   */
  responded(header: HeaderScan, bodyAt: number, bodyEnd: number): void
  /** @param error MqError timeout or connectionLost */
  failed(error: MqError): void
}

interface PendingRequest {
  readonly listener: ResponseListener
  readonly sentMs: number
  readonly deadlineMs: number
  /** Number of responses that the connection had received when this request was sent. */
  readonly responseCount: number
}

/** Minimum interval between checks of the deadlines. */
const SWEEP_INTERVAL_MS = 50

/** A connection counts as unresponsive only after this long without a response. Several short timeouts can add up. */
const SILENT_MS_MIN = 2000

/** Requests of one connection that wait for a response, by opaque number. */
export class PendingRequests {
  /** Called when a request has timed out, and nothing has been answered since it was sent. */
  onSilent: () => void = () => undefined
  readonly #clock: Clock
  readonly #address: string
  readonly #pending = new Map<number, PendingRequest>()
  #responseCount = 0
  /** Send time of the oldest request that has timed out with no response on the connection since. */
  #silentSinceMs = Number.POSITIVE_INFINITY
  #timer: Timer | undefined
  /** Time of the next check of the deadlines. */
  #sweepMs = Number.POSITIVE_INFINITY

  /** @param address `host:port` of the other side, for errors */
  constructor(clock: Clock, address: string) {
    this.#clock = clock
    this.#address = address
  }

  get count(): number {
    return this.#pending.size
  }

  add(opaque: number, timeoutMs: number, listener: ResponseListener): void {
    const nowMs = this.#clock.monoMs()
    const deadlineMs = nowMs + timeoutMs
    this.#pending.set(opaque, { listener, sentMs: nowMs, deadlineMs, responseCount: this.#responseCount })
    if (deadlineMs < this.#sweepMs) this.#sweepAt(deadlineMs, nowMs)
  }

  /** Ignores a response without a waiting request, such as one that arrives after the timeout. */
  responded(header: HeaderScan, bodyAt: number, bodyEnd: number): void {
    const { opaque } = header
    this.#responseCount++
    this.#silentSinceMs = Number.POSITIVE_INFINITY
    const pending = this.#pending.get(opaque)
    if (!pending) return
    this.#pending.delete(opaque)
    pending.listener.responded(header, bodyAt, bodyEnd)
  }

  /** Removes a request without calling its listener. */
  forget(opaque: number): void {
    this.#pending.delete(opaque)
  }

  /** Called when the connection is closed. All requests fail. */
  failAll(cause: Error | undefined): void {
    this.#timer?.cancel()
    this.#sweepMs = Number.POSITIVE_INFINITY
    // Return early, because creating an error with its stack trace costs more than the rest of a close.
    if (this.#pending.size === 0) return
    const when = this.#responseCount === 0 ? ' before its first response' : ''
    const error = new MqError('connectionLost', `the connection to ${this.#address} was lost${when}`, {
      cause,
    })
    const all = [...this.#pending.values()]
    this.#pending.clear()
    for (const { listener } of all) listener.failed(error)
  }

  /** Schedules the timeout check. One timer serves all requests, and fires at or just after the first deadline. */
  #sweepAt(deadlineMs: number, nowMs: number): void {
    const sweepMs = Math.max(deadlineMs, nowMs + SWEEP_INTERVAL_MS)
    if (sweepMs >= this.#sweepMs) return
    this.#timer?.cancel()
    this.#sweepMs = sweepMs
    this.#timer = this.#clock.after(sweepMs - nowMs, this.#sweep)
  }

  readonly #sweep = (): void => {
    this.#sweepMs = Number.POSITIVE_INFINITY
    const nowMs = this.#clock.monoMs()
    let firstMs = Number.POSITIVE_INFINITY
    let hasTimeout = false
    for (const [opaque, { deadlineMs, listener, responseCount, sentMs }] of this.#pending) {
      if (deadlineMs > nowMs) {
        firstMs = Math.min(firstMs, deadlineMs)
        continue
      }
      this.#pending.delete(opaque)
      hasTimeout = true
      if (responseCount === this.#responseCount) this.#silentSinceMs = Math.min(this.#silentSinceMs, sentMs)
      listener.failed(new MqError('timeout', `no response in time from ${this.#address}`))
    }
    if (firstMs < this.#sweepMs) this.#sweepAt(firstMs, nowMs)
    // Check at the end of the turn, so that a process that was blocked first reads the waiting responses.
    if (hasTimeout) this.#clock.endOfTurn(this.#checkSilence)
  }

  readonly #checkSilence = (): void => {
    if (this.#clock.monoMs() - this.#silentSinceMs >= SILENT_MS_MIN) this.onSilent()
  }
}
