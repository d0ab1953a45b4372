import type { Clock, Timer } from './host.ts'

const CHECK_INTERVAL_MS = 1000

/** Shortest suspension that counts as a stall. Other processes wait this long before they consider a process dead. */
const STALL_MS_MIN = 2000

/**
 * Detects that this process or its machine was suspended. Other processes may have considered it
 * dead in the meantime.
 */
export class StallWatch {
  readonly #clock: Clock
  readonly #onStall: () => void
  #timer: Timer | undefined

  /** @param onStall called when the process resumes */
  constructor(clock: Clock, onStall: () => void) {
    this.#clock = clock
    this.#onStall = onStall
  }

  start(): void {
    const dueMs = this.#passedMs() + CHECK_INTERVAL_MS
    this.#timer = this.#clock.after(CHECK_INTERVAL_MS, () => {
      const isStall = this.#passedMs() - dueMs >= STALL_MS_MIN
      this.start()
      if (isStall) this.#onStall()
    })
  }

  stop(): void {
    this.#timer?.cancel()
  }

  /** Elapsed time as other machines measure it, including suspension. */
  #passedMs(): number {
    return this.#clock.monoMs() + (this.#clock.sleptMs?.() ?? 0)
  }
}
