import { messageOf } from '../../base/errors.ts'
import type { GroupClock } from '../../base/group-clock.ts'
import type { Host } from '../../base/host.ts'
import type { StoreClock } from '../append/store-clock.ts'
import type { StoreSettings } from '../store-settings.ts'
import { CREDIBLE_DOWNTIME_FRACTION, FileAges, type WrittenFile } from './file-ages.ts'
import { reservedMsOf } from './retention-plan.ts'
import { AGES_FILE, type SavedClockState, type SavedStoreTimeState } from './saved-clock-state.ts'
import { TimeGaps } from './time-gaps.ts'

/** The clocks and settings of a store that are needed to compute the age of its data. */
export interface TimedStore {
  readonly settings: StoreSettings
  readonly time: StoreClock
  readonly groupClock: GroupClock
  readonly lastStoreTimestampMs: number
}

interface State {
  readonly ages: FileAges
  readonly gaps: TimeGaps
}

/** Computes the ages of log files and records so that a wrong clock expires nothing early, and saves that state. */
export class LogAges {
  readonly #host: Host
  readonly #store: TimedStore
  #state: State | undefined
  #savedClockState: SavedClockState | undefined
  #savedGaps: SavedStoreTimeState | undefined

  constructor(host: Host, store: TimedStore) {
    this.#host = host
    this.#store = store
  }

  get #monoMs(): number {
    const { clock } = this.#host
    return clock.monoMs() + (clock.sleptMs?.() ?? 0)
  }

  /** Whether a jump of the store time was found that is not saved yet, and that a crash would lose. */
  get hasNewGap(): boolean {
    return this.#state?.gaps.note.gaps.at(-1) !== this.#savedGaps?.gaps.at(-1)
  }

  /** @returns the time since the last write to each file, in ms */
  of(files: readonly WrittenFile[]): number[] {
    const { groupClock, settings } = this.#store
    const { ages } = this.#updatedState()
    const time = { monoMs: this.#monoMs, nowMs: this.#host.clock.nowMs() }
    ages.startedAhead(groupClock.startedAheadMs)
    return ages.agesOf(files, time, reservedMsOf(settings.retention) * CREDIBLE_DOWNTIME_FRACTION)
  }

  /** The store time before which records have reached an age, even if the clock is wrong. */
  timeBefore(ageMs: number): number {
    const { groupClock, time } = this.#store
    const limitMs = this.#updatedState().gaps.timeBefore(ageMs, time.nowMs(), groupClock.startedAheadMs > 0)
    // Use the store clock's result if it is earlier, because that clock also knows of small jumps since the start.
    return Math.min(limitMs, time.timeBefore(ageMs))
  }

  #updatedState(): State {
    this.#state ??= this.#load()
    this.#state.gaps.observe(Math.floor(this.#store.time.nowMs()), this.#monoMs)
    return this.#state
  }

  #load(): State {
    const { bootId, disk, log } = this.#host
    const { lastStoreTimestampMs: newestMs, settings, time } = this.#store
    try {
      this.#savedClockState = AGES_FILE.in(disk, settings.rootDir).read()
    } catch (error) {
      log.warn(
        { error: messageOf(error) },
        'could not read whether the clock was set; old messages are kept longer',
      )
    }
    this.#savedGaps = this.#savedClockState?.storeTime
    const [ages, monoMs] = [new FileAges(bootId, this.#savedClockState), this.#monoMs]
    const start = { monoMs, newestMs, nowMs: Math.floor(time.nowMs()), isSameBoot: ages.isSameBoot(monoMs) }
    return { ages, gaps: new TimeGaps(this.#savedGaps, start) }
  }

  /** Saves the state of the clock for the next start. */
  async save(): Promise<void> {
    const { ages, gaps } = this.#updatedState()
    const [note, storeTime] = [ages.note, gaps.note]
    if (!note || (note === this.#savedClockState && storeTime === this.#savedGaps)) return
    try {
      await AGES_FILE.in(this.#host.disk, this.#store.settings.rootDir).replace({ ...note, storeTime })
      this.#savedClockState = note
      this.#savedGaps = storeTime
    } catch (error) {
      // A full disk has no space for this file until log files are deleted, so only log at debug level.
      this.#host.log.debug({ error: messageOf(error) }, 'could not save the state of the clock; retrying')
    }
  }

  /** Warns if time before the start was not counted as age, because the clock may be wrong. Call it after `of`. */
  warnAboutClock(): void {
    const hours = Math.round((this.#state?.ages.doubtedMs ?? 0) / 3_600_000)
    if (hours === 0) return
    this.#host.log.warn(
      { nowMs: this.#host.clock.nowMs(), hours },
      `the clock shows ${hours} h more than when the last message was stored. If it is wrong, correct it. If the broker was ` +
        'stopped that long, this time does not count towards fileReservedTime',
    )
  }
}
