/** Why a RocketMQ slave is refused. */
export interface RocketmqRefusal {
  readonly reason: string
  /** Whether the slave has messages that the master lacks. */
  readonly isDiverged: boolean
}

/** Advice for the operator of a diverged RocketMQ slave. */
export const DIVERGED_SLAVE_ADVICE =
  'Delete its store. If it was the master, save its last messages first: see docs/operations/replication.md#move-from-rocketmq'

/**
 * Chooses the start offset for RocketMQ slaves, which send neither epochs nor checksums. The only sign of divergence is
 * a slave log that is longer than what this master had at startup or has sent since.
 */
export class RocketmqSlaves {
  /** The highest log offset that a slave can have received from this master. */
  #sentEnd = 0

  /** Records that a slave may have the log up to `end`. */
  sent(end: number): void {
    this.#sentEnd = Math.max(this.#sentEnd, end)
  }

  /**
   * Returns the log offset at which a RocketMQ slave's stream begins, or a refusal.
   * @param reported the end of the slave's log
   * @param minOffset start of the master's log
   */
  startOf(reported: number, minOffset: number): number | RocketmqRefusal {
    // Allow offset 1: no message ends there, and an empty TernMQ slave reports it to get the whole log.
    if (reported > Math.max(this.#sentEnd, 1))
      return {
        reason:
          `it has messages that this master does not have: it ends at ${reported}, but can only have ` +
          `the log up to ${this.#sentEnd}. ${DIVERGED_SLAVE_ADVICE}`,
        isDiverged: true,
      }
    // A new slave reports 0. Send it the whole log, although RocketMQ would send only the last file.
    const start = reported === 0 ? minOffset : reported
    if (start >= minOffset) return start
    return {
      reason: `it is too far behind: it needs the log from ${reported}, which begins at ${minOffset}. Delete its store`,
      isDiverged: false,
    }
  }
}
