import type { Clock } from './host.ts'

/** Time in each turn of the event loop for all sliced work together. */
export const SLICES_MS_PER_TURN = 4

/** Time in each turn for bulk work, while the event loop has little else to do. */
export const BULK_MS_MIN = 0.25

/** The clock is read once per this many steps. A step that may take 0.1 ms must use this as its weight. */
export const STEPS_PER_CLOCK_READ = 8

/**
 * Splits long work into slices, so that the event loop can handle other events in between: `if
 * (slices.isDue()) await slices.pause()`. A slice ends after a number of steps, or when the time of
 * the turn is used up. All jobs with the same clock share that time, and continue in rotation. A
 * virtual clock stands still during a turn, so only the steps count there.
 */
export class WorkSlices {
  readonly #turn: TurnBudget
  readonly #stepsPerSlice: number
  readonly #isBulk: boolean
  #steps = 0
  #nextClockReadStep = 0

  /**
   * @param isBulk for long work that no client waits for. Its slices take half of a turn, from `BULK_MS_MIN` up to
   *   the usual time. So it hardly delays single requests, and keeps up with many
   */
  constructor(clock: Clock, stepsPerSlice = 256, isBulk = false) {
    this.#turn = TurnBudget.of(clock)
    this.#stepsPerSlice = stepsPerSlice
    this.#isBulk = isBulk
  }

  /** The time of a bulk slice as a whole multiple of `BULK_MS_MIN`, for a job that can choose the size of its steps. */
  get bulkFactor(): number {
    return Math.floor(this.#turn.bulkMs / BULK_MS_MIN)
  }

  /**
   * Counts a step.
   * @param weight the number of ordinary steps that cost as much as this one
   * @returns whether the slice is full
   */
  isDue(weight = 1): boolean {
    this.#steps += weight
    if (this.#steps < this.#stepsPerSlice) {
      if (this.#steps < this.#nextClockReadStep) return false
      this.#nextClockReadStep = this.#steps + STEPS_PER_CLOCK_READ
      if (!this.#turn.isUsedUp(this.#isBulk)) return false
    }
    this.#steps = 0
    this.#nextClockReadStep = STEPS_PER_CLOCK_READ
    return true
  }

  /** Waits for the next turn of the event loop that has time for this job. */
  pause(): Promise<void> {
    return new Promise((resolve) => this.#turn.wait(resolve))
  }
}

/** The time budget that all sliced jobs of one clock share in the current turn, and the jobs that wait for it. */
class TurnBudget {
  static readonly #byClock = new WeakMap<Clock, TurnBudget>()
  bulkMs = BULK_MS_MIN
  readonly #clock: Clock
  readonly #waiting: (() => void)[] = []
  /** When the first job of this turn began. */
  #startMs: number | undefined
  /** When the last turn ended, if it resumed a job. The event loop has not been idle since. */
  #resumedMs: number | undefined
  #isArmed = false

  static of(clock: Clock): TurnBudget {
    const turn = TurnBudget.#byClock.get(clock) ?? new TurnBudget(clock)
    TurnBudget.#byClock.set(clock, turn)
    return turn
  }

  private constructor(clock: Clock) {
    this.#clock = clock
  }

  isUsedUp(isBulk = false): boolean {
    const nowMs = this.#clock.monoMs()
    this.#startMs ??= nowMs
    this.#arm()
    return nowMs - this.#startMs >= (isBulk ? this.bulkMs : SLICES_MS_PER_TURN)
  }

  wait(resume: () => void): void {
    this.#waiting.push(resume)
    this.#arm()
  }

  #arm(): void {
    if (this.#isArmed) return
    this.#isArmed = true
    this.#clock.endOfTurn(this.#nextTurn)
  }

  readonly #nextTurn = (): void => {
    this.#isArmed = false
    this.#startMs = undefined
    if (this.#resumedMs !== undefined) this.#adaptBulkMs(this.#clock.monoMs() - this.#resumedMs)
    this.#resumedMs = this.#waiting.length > 0 ? this.#clock.monoMs() : undefined
    if (this.#waiting.length > 0) void this.#resume(this.#waiting.length)
  }

  /** The time at most doubles, so that a single long turn does not cause more of them. */
  #adaptBulkMs(turnMs: number): void {
    this.bulkMs = Math.max(Math.min(turnMs / 2, 2 * this.bulkMs, SLICES_MS_PER_TURN), BULK_MS_MIN)
  }

  /** Resumes waiting jobs while the turn has time. The rest come first in the next turn. */
  async #resume(count: number): Promise<void> {
    // Let the other end-of-turn callbacks run first, so that their time is not charged to the jobs.
    await undefined
    for (let left = count; left > 0 && !this.isUsedUp(); left--) {
      this.#waiting.shift()?.()
      // The resumed job runs its slice during this await.
      await undefined
    }
  }
}
