import type { WatchedClock } from '../../base/watched-clock.ts'

/** Maximum number of remembered clock changes. Delays that began before the oldest one may end early or late. */
const CHANGES_MAX = 64

/** A time from a client within this distance of the current time means "now", because client clocks differ. */
const NOW_TOLERANCE_MS = 5000

/** The store time is reported as ahead of the wall clock only from this difference on. */
const AHEAD_MS_REPORTED = 60_000

/** A change of the wall clock. */
interface ClockChange {
  /** Store time after the change. */
  readonly toMs: number
  readonly byMs: number
  /** How far this clock change made the store time jump. */
  readonly jumpMs: number
}

/**
 * Time with which messages are stored. It never decreases, because searches by time rely on that.
 *
 * If the wall clock is set back, or the log has records from its future, the store time continues
 * at normal speed, ahead of the wall clock. If the wall clock is set forward beyond it, the store
 * time follows. Delays can count from a store time, because `ageMs` corrects for these jumps.
 */
export class StoreClock {
  readonly #clock: WatchedClock
  #changes: ClockChange[] = []
  #lastMs = 0
  #aheadMs = 0

  constructor(clock: WatchedClock) {
    this.#clock = clock
    clock.onSet((byMs) => this.#onWallClockSet(byMs))
  }

  /** Starts the store time at the later of the wall clock and the newest record's store time. */
  open(lastStoredMs: number): void {
    const nowMs = this.#clock.nowMs()
    this.#aheadMs = Math.max(lastStoredMs - nowMs, 0)
    this.#lastMs = nowMs + this.#aheadMs
    this.#changes = []
  }

  /** How far the store time is ahead of the wall clock. */
  get aheadMs(): number {
    return this.#aheadMs
  }

  /** Like `aheadMs`, but undefined if the difference is too small to report. */
  get reportedAheadMs(): number | undefined {
    return this.#aheadMs >= AHEAD_MS_REPORTED ? this.#aheadMs : undefined
  }

  nowMs(): number {
    const nowMs = this.#clock.nowMs() + this.#aheadMs
    if (nowMs > this.#lastMs) this.#lastMs = nowMs
    return this.#lastMs
  }

  /**
   * How long ago a store time was, independent of changes of the wall clock since.
   * @param asOfMs store time from which to count. Default: now
   */
  ageMs(storedMs: number, asOfMs: number = this.nowMs()): number {
    let ageMs = asOfMs - storedMs
    for (const { jumpMs, toMs } of this.#changes) if (storedMs < toMs && toMs <= asOfMs) ageMs -= jumpMs
    return ageMs
  }

  /** Store time `ageMs` ago. */
  timeBefore(ageMs: number): number {
    let storedMs = this.nowMs() - ageMs
    for (const { jumpMs, toMs } of this.#changes.toReversed()) if (storedMs < toMs) storedMs -= jumpMs
    return storedMs
  }

  /** Converts a store time to wall clock time, as if the wall clock had always been set as it is now. */
  wallMs(storedMs: number): number {
    const asOfMs = this.nowMs()
    return asOfMs - this.#aheadMs - this.ageMs(storedMs, asOfMs)
  }

  /**
   * Converts a client's timestamp to store time. A timestamp near the current time selects the messages stored from now
   * on. Others stay unchanged, because clients take them from stored messages.
   */
  toStoreTimeMs(askedMs: number): number {
    const isPresent = Math.abs(this.#clock.nowMs() - askedMs) <= NOW_TOLERANCE_MS
    return isPresent ? askedMs + this.#aheadMs : askedMs
  }

  /** How far the wall clock was set since a store time, in total. Negative if it was set back. */
  clockShiftSinceMs(storedMs: number): number {
    let setMs = 0
    for (const { byMs, toMs } of this.#changes) if (storedMs < toMs) setMs += byMs
    return setMs
  }

  #onWallClockSet(byMs: number): void {
    const nowMs = this.#clock.nowMs()
    const continuedMs = nowMs - byMs + this.#aheadMs
    // Advance by at least 1 ms, so that every store time is clearly before or after the clock change.
    const toMs = Math.max(nowMs, continuedMs, this.#lastMs + 1)
    this.#aheadMs = toMs - nowMs
    this.#lastMs = toMs
    this.#changes.push({ toMs, byMs, jumpMs: toMs - continuedMs })
    if (this.#changes.length > CHANGES_MAX) this.#changes.shift()
  }
}
