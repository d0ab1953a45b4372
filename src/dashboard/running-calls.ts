import type { Clock, Timer } from '../base/host.ts'
import type { Credentials } from '../protocol/frame/signature.ts'
import { CHECK_MS } from './access/sessions.ts'
import type { Caller } from './api/api-request.ts'
import { HttpError } from './http-error.ts'

const CALLS_MAX = 48
const CALLS_PER_OWNER_MAX = 24
const BODY_BYTES_MAX = 32 * 1024 * 1024

/** An API call in progress. */
export interface RunningCall {
  readonly caller: Caller
  readonly bodyBytes: number
  /** Aborted when the call must end. The abort reason is an `HttpError`. */
  readonly stop: AbortController
  isChange: boolean
}

/** Limits the API calls in progress, and aborts those whose user's login is no longer valid. */
export class RunningCalls {
  readonly #calls = new Set<RunningCall>()
  readonly #clock: Clock
  readonly #isValid: (credentials: Credentials, address: string) => boolean
  #timer: Timer | undefined

  constructor(clock: Clock, isValid: (credentials: Credentials, address: string) => boolean) {
    this.#clock = clock
    this.#isValid = isValid
  }

  /**
   * Admits a call.
   * @param bodyBytes the maximum size of its request body
   * @throws HttpError busy
   */
  begin(caller: Caller, bodyBytes: number): RunningCall {
    const all = [...this.#calls]
    const isFull =
      all.length >= CALLS_MAX ||
      this.#callsOf(caller.owner).length >= CALLS_PER_OWNER_MAX ||
      all.reduce((sum, each) => sum + each.bodyBytes, bodyBytes) > BODY_BYTES_MAX
    if (isFull)
      throw new HttpError('busy', 'Too many calls are in progress. Try again.', { 'retry-after': '1' })
    const call = { caller, bodyBytes, stop: new AbortController(), isChange: false }
    this.#calls.add(call)
    this.#scheduleLoginCheck()
    return call
  }

  end(call: RunningCall): void {
    this.#calls.delete(call)
    if (this.#calls.size > 0) return
    this.#timer?.cancel()
    this.#timer = undefined
  }

  hasRunningChange(owner: string): boolean {
    return this.#callsOf(owner).some(({ isChange }) => isChange)
  }

  abortCallsOf(owner: string): void {
    for (const { stop } of this.#callsOf(owner))
      stop.abort(new HttpError('loginRequired', 'The login has ended.'))
  }

  #callsOf(owner: string): RunningCall[] {
    return [...this.#calls].filter(({ caller }) => caller.owner === owner)
  }

  #scheduleLoginCheck(): void {
    this.#timer ??= this.#clock.after(CHECK_MS, () => {
      this.#timer = undefined
      for (const { caller } of this.#calls)
        if (caller.credentials && !this.#isValid(caller.credentials, caller.address))
          this.abortCallsOf(caller.owner)
      this.#scheduleLoginCheck()
    })
  }
}
