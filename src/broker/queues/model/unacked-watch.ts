/** A consumer's unacknowledged messages, and how long it has settled none of them. */
export interface Unacked {
  readonly count: number
  readonly stalledMs: number
}

/** Notices that a consumer has stopped acknowledging. To keep settling cheap, that reads no clock. */
export class UnackedWatch {
  #count = 0
  /** Engine time of the first delivery or report after the last progress; -1 until then. */
  #sinceMs = -1

  delivered(nowMs: number): void {
    this.#count++
    if (this.#sinceMs < 0) this.#sinceMs = nowMs
  }

  settled(): void {
    this.#count--
    this.#sinceMs = -1
  }

  report(nowMs: number): Unacked {
    if (this.#count === 0) return { count: 0, stalledMs: 0 }
    if (this.#sinceMs < 0) this.#sinceMs = nowMs
    return { count: this.#count, stalledMs: Math.max(nowMs - this.#sinceMs, 0) }
  }
}
