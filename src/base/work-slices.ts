import type { Clock } from './host.ts'

/** Time in each turn of the event loop for all sliced work together. */
export const SLICES_MS_PER_TURN = 4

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
  #steps = 0
  #nextClockReadStep = 0

  constructor(clock: Clock, stepsPerSlice = 256) {
    this.#turn = TurnBudget.of(clock)
    this.#stepsPerSlice = stepsPerSlice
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
      if (!this.#turn.isUsedUp()) return false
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
  readonly #clock: Clock
  readonly #waiting: (() => void)[] = []
  /** When the first job of this turn began. */
  #startMs: number | undefined
  #isArmed = false

  static of(clock: Clock): TurnBudget {
    const turn = TurnBudget.#byClock.get(clock) ?? new TurnBudget(clock)
    TurnBudget.#byClock.set(clock, turn)
    return turn
  }

  private constructor(clock: Clock) {
    this.#clock = clock
  }

  isUsedUp(): boolean {
    const nowMs = this.#clock.monoMs()
    this.#startMs ??= nowMs
    this.#arm()
    return nowMs - this.#startMs >= SLICES_MS_PER_TURN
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
    if (this.#waiting.length > 0) void this.#resume(this.#waiting.length)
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
