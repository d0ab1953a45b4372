/** A trim waits for slaves at most this long, and for this many further records: a start must read them all. */
const SLAVE_WAIT_MS_MAX = 5 * 60_000
const SLAVE_WAIT_RECORDS_MAX = 65_536

/** Which records of the revive log were needed at one moment. */
export interface Trim {
  readonly neededFrom: number
  readonly reviveEnd: number
  /** Log offset of the last record. */
  readonly lastRecordAt: number
  readonly monoMs: number
}

/**
 * Delays each trim of the revive log until the records before it are durable. If a power loss takes a retry or a newer
 * check point, the start needs the older one. So does a promoted slave: when it connects, it gets the offsets before the log.
 */
export class DurableTrims {
  #waiting: Trim | undefined

  get isWaiting(): boolean {
    return this.#waiting !== undefined
  }

  /**
   * Returns the present trim or an earlier one, if it may be applied now.
   * @param copiedEnd log offset before which the slaves have everything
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
