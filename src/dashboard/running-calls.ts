import type { Clock, Timer } from '../base/host.ts'
import type { Credentials } from '../protocol/frame/signature.ts'
import { CHECK_MS } from './access/sessions.ts'
import type { Caller } from './api/api-request.ts'
import { Refusal } from './refusal.ts'

const CALLS_MAX = 48
const CALLS_PER_OWNER_MAX = 24
const BODY_BYTES_MAX = 32 * 1024 * 1024

/** A call in progress. */
export interface RunningCall {
  readonly caller: Caller
  readonly bodyBytes: number
  /** Aborted when the call must end. Its reason is a `Refusal`. */
  readonly stop: AbortController
  isChange: boolean
}

/** Limits the calls in progress, and ends those of users who have lost their login. */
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
   * @param bodyBytes the most that its body can have
   * @throws Refusal busy
   */
  begin(caller: Caller, bodyBytes: number): RunningCall {
    const all = [...this.#calls]
    const isFull =
      all.length >= CALLS_MAX ||
      this.#of(caller.owner).length >= CALLS_PER_OWNER_MAX ||
      all.reduce((sum, each) => sum + each.bodyBytes, bodyBytes) > BODY_BYTES_MAX
    if (isFull)
      throw new Refusal('busy', 'Too many calls are in progress. Try again.', { 'retry-after': '1' })
    const call = { caller, bodyBytes, stop: new AbortController(), isChange: false }
    this.#calls.add(call)
    this.#watch()
    return call
  }

  end(call: RunningCall): void {
    this.#calls.delete(call)
    if (this.#calls.size > 0) return
    this.#timer?.cancel()
    this.#timer = undefined
  }

  isChanging(owner: string): boolean {
    return this.#of(owner).some(({ isChange }) => isChange)
  }

  logOut(owner: string): void {
    for (const { stop } of this.#of(owner)) stop.abort(new Refusal('loginRequired', 'The login has ended.'))
  }

  #of(owner: string): RunningCall[] {
    return [...this.#calls].filter(({ caller }) => caller.owner === owner)
  }

  #watch(): void {
    this.#timer ??= this.#clock.after(CHECK_MS, () => {
      this.#timer = undefined
      for (const { caller } of this.#calls)
        if (caller.credentials && !this.#isValid(caller.credentials, caller.address))
          this.logOut(caller.owner)
      this.#watch()
    })
  }
}
