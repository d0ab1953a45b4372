/** A revive log trim waits for slaves at most this long, and for at most this many records, to keep restarts fast. */
const SLAVE_WAIT_MS_MAX = 5 * 60_000
const SLAVE_WAIT_RECORDS_MAX = 65_536

/** A planned trim of the revive log: which records were still needed at one moment. */
export interface Trim {
  readonly neededFrom: number
  readonly reviveEnd: number
  /** Commit log offset of the revive log's last record at that moment. */
  readonly lastRecordAt: number
  readonly monoMs: number
}

/**
 * Delays each trim of the revive log until the records before it are durable and replicated. If a power loss or
 * failover drops a retry or a newer check point, recovery still needs the older check point.
 */
export class DurableTrims {
  #waiting: Trim | undefined

  get isWaiting(): boolean {
    return this.#waiting !== undefined
  }

  /**
   * Returns the current trim or an earlier one, if it may be applied now.
   * @param copiedEnd log offset up to which all slaves have the log
   */
  next(present: Trim, durableEnd: number, copiedEnd: number): Trim | undefined {
    const { monoMs, reviveEnd } = this.#waiting ?? present
    const isOverdue =
      present.monoMs - monoMs >= SLAVE_WAIT_MS_MAX || present.reviveEnd - reviveEnd >= SLAVE_WAIT_RECORDS_MAX
    const safeEnd = isOverdue ? durableEnd : Math.min(durableEnd, copiedEnd)
    const due = [present, this.#waiting].find((trim) => trim && trim.lastRecordAt < safeEnd)
    if (due || !this.#waiting) this.#waiting = due === present ? undefined : present
    return due
  }
}
