/** Which records of the revive log were needed at one moment. */
export interface Trim {
  readonly neededFrom: number
  readonly reviveEnd: number
  /** Log offset of the last record. */
  readonly lastRecordAt: number
}

/**
 * Delays each trim of the revive log until the records before it are durable. If a power loss takes a retry or a newer
 * check point, the start needs the older one.
 */
export class DurableTrims {
  #waiting: Trim | undefined

  get isWaiting(): boolean {
    return this.#waiting !== undefined
  }

  /** Returns the present trim or an earlier one, if it may be applied now. */
  next(present: Trim, durableEnd: number): Trim | undefined {
    const due = [present, this.#waiting].find((trim) => trim && trim.lastRecordAt < durableEnd)
    if (due || !this.#waiting) this.#waiting = due === present ? undefined : present
    return due
  }
}
