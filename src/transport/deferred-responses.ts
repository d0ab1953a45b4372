import type { ResponseBackpressure } from '../base/peer.ts'
import type { MemoryAccount } from './memory-account.ts'

/** The connection, as `DeferredResponses` sees it. */
export interface Responder {
  /** Whether the peer must read its output before it gets more. */
  isBackedUp(): boolean
  /** Whether the connection is currently building a deferred response or handling a request. */
  isWorking(): boolean
  /** Asks the connection to build the next deferred response (`runNext`) as soon as it can. */
  wake(): void
  /** Schedules the connection's output for sending, after which it calls `onWritten`. */
  markDirty(): void
}

/** A connection's responses that are not built yet, because memory is scarce or the peer does not read. */
export class DeferredResponses implements ResponseBackpressure {
  readonly #account: MemoryAccount
  readonly #responder: Responder
  readonly #waitingResponses: { readonly bytes: number; readonly retry: () => void }[] = []
  /** Whether a response has used the memory that the budget granted. */
  #isGrantUsed = false

  constructor(account: MemoryAccount, responder: Responder) {
    this.#account = account
    this.#responder = responder
  }

  get isEmpty(): boolean {
    return this.#waitingResponses.length === 0
  }

  get isTight(): boolean {
    return this.#account.budget.isScarce || this.#responder.isBackedUp() || this.#mustQueue()
  }

  defers(bytes: number, retry: () => void): boolean {
    if (!this.#mustQueue() && this.#admits(bytes)) return false
    this.#waitingResponses.push({ bytes, retry })
    this.#responder.wake()
    return true
  }

  /** Builds the first waiting response. @returns false if there is none, or it must still wait */
  runNext(): boolean {
    const [first] = this.#waitingResponses
    if (!first || !this.#admits(first.bytes)) return false
    this.#waitingResponses.shift()
    first.retry()
    return true
  }

  /** Called when the kernel has accepted all output. Gives the granted memory back to the budget. */
  onWritten(): void {
    const { response } = this.#account
    if (response.grantedBytes === 0 || !(this.#isGrantUsed || this.isEmpty)) return
    this.#isGrantUsed = false
    response.releaseClaim()
  }

  /** Retries each deferred response once before the connection ends, so that a stopping broker can send an error. */
  retryAll(): void {
    for (const { retry } of this.#waitingResponses.splice(0)) retry()
  }

  /** Whether a new response must queue behind the waiting ones. */
  #mustQueue(): boolean {
    return !this.#responder.isWorking() && !this.isEmpty
  }

  #admits(bytes: number): boolean {
    const { budget, response } = this.#account
    if (this.#responder.isBackedUp()) return false
    if ((budget.isScarce || response.isWaiting) && !response.admits(bytes)) return false
    if (response.grantedBytes > 0) {
      this.#isGrantUsed = true
      this.#responder.markDirty()
    }
    return true
  }
}
