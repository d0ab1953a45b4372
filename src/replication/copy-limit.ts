import type { Clock } from '../base/host.ts'

/** Idle time is credited up to this limit, so that waiting for the next tick does not lower the copy rate. */
const BURST_MS = 200

/** Limits the rate at which a replica requests old messages. */
export class CopyLimit {
  readonly #clock: Clock
  readonly #bytesPerSecond: () => number
  #excessBytes = 0
  #updatedMs: number

  /** @param bytesPerSecond returns the present limit; 0 for none */
  constructor(clock: Clock, bytesPerSecond: () => number) {
    this.#clock = clock
    this.#bytesPerSecond = bytesPerSecond
    this.#updatedMs = clock.monoMs()
  }

  /** Whether the next request must wait. */
  isExceeded(): boolean {
    const [bytesPerMs, nowMs] = [this.#bytesPerSecond() / 1000, this.#clock.monoMs()]
    const lowest = Math.min(this.#excessBytes, -BURST_MS * bytesPerMs)
    const left = this.#excessBytes - (nowMs - this.#updatedMs) * bytesPerMs
    this.#excessBytes = bytesPerMs === 0 ? 0 : Math.max(left, lowest)
    this.#updatedMs = nowMs
    return this.#excessBytes > 0
  }

  /** Counts copied bytes against the limit. A negative number grants extra bytes. */
  count(bytes: number): void {
    this.#excessBytes += bytes
  }
}
