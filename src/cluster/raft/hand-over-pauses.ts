import type { Timing } from '../../replication/raft/timing.ts'

const FIRST_PAUSE_MS = 5000
const DOUBLINGS_MAX = 6

/** After this time without a leadership handover, the backoff is reset. */
const BACKOFF_RESET_MS = 600_000

/**
 * Backoff between a member's automatic leadership handovers, each of which restarts a broker. If the leadership returns
 * and the reason is the same, the last handover did not help, and the pause doubles.
 */
export class HandOverBackoff {
  readonly #timing: Timing
  readonly #countsByReason = new Map<string, number>()
  #lastMs = Number.NEGATIVE_INFINITY

  constructor(timing: Timing) {
    this.#timing = timing
  }

  /** Whether a handover may start now. @param reason its cause; undefined if it is too urgent for a longer backoff */
  allows(reason: string | undefined, monoMs: number): boolean {
    const count = reason === undefined ? 1 : (this.#countsByReason.get(reason) ?? 1)
    return monoMs - this.#lastMs > this.#timing.ms(FIRST_PAUSE_MS) * 2 ** Math.min(count - 1, DOUBLINGS_MAX)
  }

  recordHandOver(reason: string | undefined, monoMs: number): void {
    if (monoMs - this.#lastMs > this.#timing.ms(BACKOFF_RESET_MS)) this.#countsByReason.clear()
    if (reason !== undefined) this.#countsByReason.set(reason, (this.#countsByReason.get(reason) ?? 0) + 1)
    this.#lastMs = monoMs
  }
}
