/** The number of log bytes that take about as long to read and send as one request takes to handle. */
const STEP_BYTES = 64 * 1024

/** Maximum bytes per turn, so that a slave does not get its whole backlog at once after a pause. */
const TURN_BYTES_MAX = 4 * 1024 * 1024

/**
 * Limits how much log a lagging slave gets per turn. The amount is small, because other clients wait meanwhile, but
 * more than producers have added, so that the slave also catches up with a busy master.
 */
export class CopyPace {
  /** End of the log when the slave's last turn ended. */
  #logEnd: number
  #sentBytes = 0

  constructor(logEnd: number) {
    this.#logEnd = logEnd
  }

  /** Bytes that the slave may get in this turn. */
  turnBytes(logEnd: number): number {
    const steps = Math.floor((2 * (logEnd - this.#logEnd)) / STEP_BYTES)
    return Math.min((1 + steps) * STEP_BYTES, TURN_BYTES_MAX)
  }

  /**
   * Called after each write.
   * @returns whether the rest must wait for the next turn
   */
  sent(bytes: number, sentEnd: number, logEnd: number): boolean {
    this.#sentBytes += bytes
    const isBehind = sentEnd < logEnd
    if (isBehind && this.#sentBytes < this.turnBytes(logEnd)) return false
    this.#sentBytes = 0
    this.#logEnd = logEnd
    return isBehind
  }
}
