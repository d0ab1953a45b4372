/** Why a RocketMQ slave is refused. */
export interface RocketmqRefusal {
  readonly reason: string
  /** Whether it has messages that the master does not have. */
  readonly isDiverged: boolean
}

/** What to do about a diverged RocketMQ slave. */
export const SAVE_OR_DELETE =
  'Delete its store. If it was the master, save its last messages first: see docs/operations/replication.md#move-from-rocketmq'

/**
 * Decides where the log begins for RocketMQ slaves. They have no epochs and send no checksum. That
 * one has more than this master had at its start, and has sent since, is all that shows messages of
 * another master.
 */
export class RocketmqSlaves {
  /** End of the log that a slave can have from this master. */
  #sentEnd = 0

  /** Called with the end of what a slave has got. */
  sent(end: number): void {
    this.#sentEnd = Math.max(this.#sentEnd, end)
  }

  /**
   * @param reported the slave's first report: the end of its log
   * @param minOffset start of the master's log
   * @returns the offset at which its stream begins
   */
  startOf(reported: number, minOffset: number): number | RocketmqRefusal {
    // no message ends at 1: an empty TernMQ slave reports it to get the whole log
    if (reported > Math.max(this.#sentEnd, 1))
      return {
        reason:
          `it has messages that this master does not have: it ends at ${reported}, but can only have ` +
          `the log up to ${this.#sentEnd}. ${SAVE_OR_DELETE}`,
        isDiverged: true,
      }
    // a new slave reports 0; RocketMQ would send it only the last file
    const start = reported === 0 ? minOffset : reported
    if (start >= minOffset) return start
    return {
      reason: `it is too far behind: it needs the log from ${reported}, which begins at ${minOffset}. Delete its store`,
      isDiverged: false,
    }
  }
}
