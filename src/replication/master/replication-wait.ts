interface Waiting {
  readonly end: number
  readonly dueMs: number
}

/**
 * Decides which messages have enough copies, and which have waited too long. Has no clock or
 * connections: callers pass in the time and the offsets that the slaves have reported.
 */
export class ReplicationWait {
  slavesNeeded: number
  readonly #timeoutMs: number
  /** The writes that still wait for replication, oldest first. */
  readonly #waiting: Waiting[] = []

  /**
   * @param slavesNeeded number of slaves that must have a message
   * @param timeoutMs how long a message waits for them
   */
  constructor(slavesNeeded: number, timeoutMs: number) {
    this.slavesNeeded = slavesNeeded
    this.#timeoutMs = timeoutMs
  }

  /** Called when the master has stored the log up to `end`. Starts the replication timeout. */
  stored(end: number, nowMs: number): void {
    this.#waiting.push({ end, dueMs: nowMs + this.#timeoutMs })
  }

  /**
   * Offset before which enough slaves have everything; 0 when there are too few slaves.
   * @param acked the offset that each slave has reported
   */
  copiedEnd(acked: readonly number[]): number {
    if (acked.length < this.slavesNeeded) return 0
    return [...acked].sort((one, other) => other - one)[this.slavesNeeded - 1] ?? 0
  }

  /** Stops waiting for the writes up to log offset `end`. */
  confirmed(end: number): void {
    let done = 0
    while ((this.#waiting[done]?.end ?? Number.POSITIVE_INFINITY) <= end) done++
    if (done > 0) this.#waiting.splice(0, done)
  }

  /** Monotonic time of the next replication timeout. Undefined if no message waits. */
  get nextDueMs(): number | undefined {
    return this.#waiting[0]?.dueMs
  }

  /** Log offset after the messages whose replication has timed out; 0 if there are none. */
  timedOutEnd(nowMs: number): number {
    let end = 0
    for (const waiting of this.#waiting) {
      if (waiting.dueMs > nowMs) break
      end = waiting.end
    }
    return end
  }
}
