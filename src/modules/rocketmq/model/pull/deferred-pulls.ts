import { DeadlineTimer } from '../../../../base/deadline-timer.ts'
import type { Clock } from '../../../../base/host.ts'
import type { PullRequest } from './message-puller.ts'

/** Maximum number of deferred pulls per connection, and in total. */
const PER_CONNECTION_MAX = 1024
const TOTAL_MAX = 16_384

/** A pull whose read has been postponed. */
interface DeferredPull {
  readonly request: PullRequest
  resume(): void
  /** Called instead of `resume` when the broker is shutting down. */
  refuse(): void
}

/** Delays pulls for a fixed time, or until they are released. Pulls that wait for messages are in `PullHold`. */
export class DeferredPulls {
  readonly #clock: Clock
  readonly #waitMs: number
  readonly #timer: DeadlineTimer
  /** Monotonic time at which each pull resumes, earliest first. */
  readonly #dueMs = new Map<DeferredPull, number>()
  readonly #countByConnection = new Map<number, number>()

  constructor(clock: Clock, waitMs: number) {
    this.#clock = clock
    this.#waitMs = waitMs
    this.#timer = new DeadlineTimer(clock, this.#expire)
  }

  get isEmpty(): boolean {
    return this.#dueMs.size === 0
  }

  /** @returns false if too many pulls are deferred */
  add(pull: DeferredPull): boolean {
    const count = this.#countByConnection.get(pull.request.connectionId) ?? 0
    if (count >= PER_CONNECTION_MAX || this.#dueMs.size >= TOTAL_MAX) return false
    const dueMs = this.#clock.monoMs() + this.#waitMs
    this.#countByConnection.set(pull.request.connectionId, count + 1)
    this.#dueMs.set(pull, dueMs)
    this.#timer.fireBy(dueMs)
    return true
  }

  /** Resumes the pulls that are ready before their time is up. */
  release(isReady: (pull: DeferredPull) => boolean): void {
    for (const pull of this.#removeMatching(isReady)) pull.resume()
  }

  /** Drops the pulls of a connection. */
  forget(connectionId: number): void {
    if (this.#countByConnection.has(connectionId))
      this.#removeMatching((pull) => pull.request.connectionId === connectionId)
  }

  stop(): void {
    this.#timer.cancel()
    for (const pull of this.#removeMatching(() => true)) pull.refuse()
  }

  #removeMatching(isMeant: (pull: DeferredPull) => boolean): DeferredPull[] {
    const pulls = [...this.#dueMs.keys()].filter(isMeant)
    for (const pull of pulls) this.#remove(pull)
    return pulls
  }

  #remove(pull: DeferredPull): void {
    this.#dueMs.delete(pull)
    const left = (this.#countByConnection.get(pull.request.connectionId) ?? 0) - 1
    if (left > 0) this.#countByConnection.set(pull.request.connectionId, left)
    else this.#countByConnection.delete(pull.request.connectionId)
  }

  readonly #expire = (): number | undefined => {
    const nowMs = this.#clock.monoMs()
    for (const [pull, dueMs] of this.#dueMs) {
      if (dueMs > nowMs) return dueMs
      this.#remove(pull)
      pull.resume()
    }
    return undefined
  }
}
