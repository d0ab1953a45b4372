import { CLOCK_CHANGE_MS_MIN, CREDIBLE_DOWNTIME_FRACTION, CREDIBLE_IDLE_MS_MAX } from './file-ages.ts'
import type { SavedStoreTimeState, TimeGap } from './saved-clock-state.ts'

const GAPS_MAX = 64

/**
 * Remembers the periods of store time that may not really have passed, so that a wrong clock does not expire topics
 * early. `FileAges` does the same for log files. Has no side effects: the time is passed to each call.
 */
export class TimeGaps {
  /** The state that must be saved for the next start. It stays the same object until it changes. */
  note: SavedStoreTimeState
  /** Store time of the last record or jump before this start, if the machine was rebooted in between. */
  readonly #rebootMs: number | undefined

  /** @param start `newestMs` is the store time of the newest record, or 0 */
  constructor(
    note: SavedStoreTimeState | undefined,
    start: { nowMs: number; monoMs: number; newestMs: number; isSameBoot: boolean },
  ) {
    const { isSameBoot, monoMs, newestMs, nowMs } = start
    this.note = note && isSameBoot ? note : { aheadMs: Math.round(nowMs - monoMs), gaps: note?.gaps ?? [] }
    if (isSameBoot || newestMs === 0) return
    this.#rebootMs = Math.max(newestMs, note?.gaps.at(-1)?.toMs ?? 0)
    this.#add({ fromMs: this.#rebootMs, toMs: nowMs, isJump: false })
  }

  /** Detects jumps of the store time by comparing it with the time since the boot, and records them as gaps. */
  observe(nowMs: number, monoMs: number): void {
    const aheadMs = Math.round(nowMs - monoMs)
    const jumpMs = aheadMs - this.note.aheadMs
    if (Math.abs(jumpMs) < CLOCK_CHANGE_MS_MIN && (this.note.gaps.at(-1)?.toMs ?? 0) <= nowMs) return
    // Clip the gaps to the present: the store time goes back if a wrong clock is corrected before a record uses it.
    const past = this.note.gaps.filter(({ fromMs }) => fromMs < nowMs)
    this.note = { aheadMs, gaps: past.map((gap) => ({ ...gap, toMs: Math.min(gap.toMs, nowMs) })) }
    this.#add({ fromMs: nowMs - jumpMs, toMs: nowMs, isJump: true })
  }

  /**
   * The store time before which records are at least `ageMs` old, not counting clock jumps.
   * @param isStartAhead whether other replicas show that the clock was ahead at this start
   */
  timeBefore(ageMs: number, nowMs: number, isStartAhead: boolean): number {
    const believedMs = Math.min(ageMs * CREDIBLE_DOWNTIME_FRACTION, CREDIBLE_IDLE_MS_MAX)
    let limitMs = nowMs - ageMs
    for (const { fromMs, isJump, toMs } of this.note.gaps.toReversed()) {
      const isWrong = isJump || (isStartAhead && fromMs === this.#rebootMs)
      if (limitMs < toMs && (isWrong || toMs - fromMs > believedMs)) limitMs -= toMs - fromMs
    }
    return limitMs
  }

  #add(gap: TimeGap): void {
    if (gap.toMs - gap.fromMs >= CLOCK_CHANGE_MS_MIN)
      this.note = { ...this.note, gaps: [...this.note.gaps, gap].slice(-GAPS_MAX) }
  }
}
