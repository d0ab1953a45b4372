import { messageOf } from '../../../../../base/errors.ts'
import type { Logger, Timer } from '../../../../../base/host.ts'
import type { Scope } from '../../../../../base/scope.ts'

/** Repeats work for each transactional id until it is cancelled. Runs for one id do not overlap. */
export class RetryTimers {
  readonly #scope: Scope
  readonly #log: Logger
  readonly #failure: string
  readonly #work: (id: string) => Promise<void>
  readonly #timers = new Map<string, Timer>()
  readonly #running = new Set<string>()

  /** @param failure the message that is logged when `work` throws */
  constructor(scope: Scope, log: Logger, failure: string, work: (id: string) => Promise<void>) {
    this.#scope = scope
    this.#log = log
    this.#failure = failure
    this.#work = work
  }

  /** Awaits work and logs its failure. The next run retries it. */
  attempt(id: string, work: Promise<void>): Promise<void> {
    return work.catch((error) => {
      if (!this.#scope.isClosed)
        this.#log.warn({ transactionalId: id, error: messageOf(error) }, this.#failure)
    })
  }

  /** Restarts an id's timer with this interval. Undefined cancels the work. */
  set(id: string, intervalMs: number | undefined): void {
    this.#timers.get(id)?.cancel()
    if (intervalMs === undefined) this.#timers.delete(id)
    else
      this.#timers.set(
        id,
        this.#scope.after(intervalMs, () => this.#onTimer(id, intervalMs)),
      )
  }

  #onTimer(id: string, intervalMs: number): void {
    this.set(id, intervalMs)
    if (this.#running.has(id)) return
    this.#running.add(id)
    void this.attempt(id, this.#work(id)).then(() => this.#running.delete(id))
  }
}
