import type { Timing } from '../../replication/raft/timing.ts'

const FIRST_MS = 5000
const DOUBLINGS_MAX = 6

/** After this time without a hand-over, the pauses are short again. */
const CALM_MS = 600_000

/**
 * Spaces the hand-overs of one member that nobody has requested: each restarts a broker. If the leadership returns,
 * and the reason is the same, the last hand-over has not helped, and the pause doubles.
 */
export class HandOverPauses {
  readonly #timing: Timing
  readonly #counts = new Map<string, number>()
  #lastMs = Number.NEGATIVE_INFINITY

  constructor(timing: Timing) {
    this.#timing = timing
  }

  /** @param reason undefined if it is too urgent for a longer pause */
  allows(reason: string | undefined, monoMs: number): boolean {
    const count = reason === undefined ? 1 : (this.#counts.get(reason) ?? 1)
    return monoMs - this.#lastMs > this.#timing.ms(FIRST_MS) * 2 ** Math.min(count - 1, DOUBLINGS_MAX)
  }

  began(reason: string | undefined, monoMs: number): void {
    if (monoMs - this.#lastMs > this.#timing.ms(CALM_MS)) this.#counts.clear()
    if (reason !== undefined) this.#counts.set(reason, (this.#counts.get(reason) ?? 0) + 1)
    this.#lastMs = monoMs
  }
}
