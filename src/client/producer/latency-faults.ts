/** How long a broker is avoided after a send with at least this latency (RocketMQ's MQFaultStrategy), slowest first. */
const avoidanceByLatency = [
  { latencyMs: 15_000, pauseMs: 30_000 },
  { latencyMs: 5000, pauseMs: 10_000 },
  { latencyMs: 3000, pauseMs: 6000 },
  { latencyMs: 1800, pauseMs: 5000 },
  { latencyMs: 550, pauseMs: 2000 },
] as const

/**
 * Addresses of masters that were slow or unreachable recently. Sends avoid them if there are others.
 * A slave that replaces such a master has another address, and gets messages at once.
 */
export class LatencyFaults {
  /** Monotonic time until which a broker is avoided. */
  readonly #avoidedUntilMs = new Map<string, number>()

  /**
   * Records a send's latency. A fast send does not shorten the avoidance, because it may have been queued behind slow
   * ones (FaultItem.updateNotAvailableDuration in RocketMQ 5.x).
   */
  recordLatency(address: string, latencyMs: number, nowMs: number): void {
    const pauseMs = avoidanceMsOf(latencyMs)
    if (pauseMs === 0 || nowMs + pauseMs <= (this.#avoidedUntilMs.get(address) ?? 0)) return
    // Remove expired entries here, because the address of a removed broker is never looked up again.
    for (const [other, untilMs] of this.#avoidedUntilMs)
      if (untilMs <= nowMs) this.#avoidedUntilMs.delete(other)
    this.#avoidedUntilMs.set(address, nowMs + pauseMs)
  }

  isAvailable(address: string, nowMs: number): boolean {
    if (this.#avoidedUntilMs.size === 0) return true
    if ((this.#avoidedUntilMs.get(address) ?? 0) > nowMs) return false
    this.#avoidedUntilMs.delete(address)
    return true
  }
}

/** Returns how long a broker is avoided after a send with this latency. 0: not at all. */
export function avoidanceMsOf(latencyMs: number): number {
  return avoidanceByLatency.find((step) => latencyMs >= step.latencyMs)?.pauseMs ?? 0
}
