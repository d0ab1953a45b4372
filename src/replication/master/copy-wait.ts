interface Waiting {
  readonly end: number
  readonly dueMs: number
}

/**
 * Decides which messages have enough copies, and which have waited too long. Has no clock or
 * connections: callers pass in the time and the offsets that the slaves have reported.
 */
export class CopyWait {
  slavesNeeded: number
  readonly #timeoutMs: number
  /** Ends of the writes that still wait, oldest first. */
  readonly #waiting: Waiting[] = []

  /**
   * @param slavesNeeded number of slaves that must have a message
   * @param timeoutMs how long a message waits for them
   */
  constructor(slavesNeeded: number, timeoutMs: number) {
    this.slavesNeeded = slavesNeeded
    this.#timeoutMs = timeoutMs
  }

  /** Called when the master itself has everything before `end`. */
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

  /** Called when everything before `end` is confirmed. */
  confirmed(end: number): void {
    let done = 0
    while ((this.#waiting[done]?.end ?? Number.POSITIVE_INFINITY) <= end) done++
    if (done > 0) this.#waiting.splice(0, done)
  }

  /** Monotonic time at which the next message has waited too long. Undefined if none waits. */
  get nextDueMs(): number | undefined {
    return this.#waiting[0]?.dueMs
  }

  /** End of the messages that have waited too long; 0 when there are none. */
  lateEnd(nowMs: number): number {
    let end = 0
    for (const waiting of this.#waiting) {
      if (waiting.dueMs > nowMs) break
      end = waiting.end
    }
    return end
  }
}
