import { messageOf } from '../../base/errors.ts'
import type { GroupClock } from '../../base/group-clock.ts'
import type { Host } from '../../base/host.ts'
import type { StoreClock } from '../append/store-clock.ts'
import type { StoreSettings } from '../store-settings.ts'
import { AGES_FILE, type AgesNote, type StoreTimeNote } from './ages-note.ts'
import { BELIEVED_PART, FileAges, type WrittenFile } from './file-ages.ts'
import { reservedMsOf } from './retention-plan.ts'
import { TimeGaps } from './time-gaps.ts'

/** The parts of a store that tell its time. */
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

/** Connects `FileAges` and `TimeGaps` with the clocks, and saves their notes. */
export class LogAges {
  readonly #host: Host
  readonly #store: TimedStore
  #state: State | undefined
  #noted: AgesNote | undefined
  #notedGaps: StoreTimeNote | undefined

  constructor(host: Host, store: TimedStore) {
    this.#host = host
    this.#store = store
  }

  get #monoMs(): number {
    const { clock } = this.#host
    return clock.monoMs() + (clock.sleptMs?.() ?? 0)
  }

  /** Whether a crash would now lose a gap. */
  get hasNewGap(): boolean {
    return this.#state?.gaps.note.gaps.at(-1) !== this.#notedGaps?.gaps.at(-1)
  }

  /** @returns the time since the last write to each file, in ms */
  of(files: readonly WrittenFile[]): number[] {
    const { groupClock, settings } = this.#store
    const { ages } = this.#observed()
    const time = { monoMs: this.#monoMs, nowMs: this.#host.clock.nowMs() }
    ages.startedAhead(groupClock.startedAheadMs)
    return ages.agesOf(files, time, reservedMsOf(settings.retention) * BELIEVED_PART)
  }

  /** The store time before which records have reached an age, even if the clock is wrong. */
  timeBefore(ageMs: number): number {
    const { groupClock, time } = this.#store
    const limitMs = this.#observed().gaps.timeBefore(ageMs, time.nowMs(), groupClock.startedAheadMs > 0)
    // the store's clock also knows the small jumps since the start
    return Math.min(limitMs, time.timeBefore(ageMs))
  }

  #observed(): State {
    this.#state ??= this.#load()
    this.#state.gaps.observe(Math.floor(this.#store.time.nowMs()), this.#monoMs)
    return this.#state
  }

  #load(): State {
    const { bootId, disk, log } = this.#host
    const { lastStoreTimestampMs: newestMs, settings, time } = this.#store
    try {
      this.#noted = AGES_FILE.in(disk, settings.rootDir).read()
    } catch (error) {
      log.warn(
        { error: messageOf(error) },
        'could not read whether the clock was set; old messages are kept longer',
      )
    }
    this.#notedGaps = this.#noted?.storeTime
    const [ages, monoMs] = [new FileAges(bootId, this.#noted), this.#monoMs]
    const start = { monoMs, newestMs, nowMs: Math.floor(time.nowMs()), isSameBoot: ages.isSameBoot(monoMs) }
    return { ages, gaps: new TimeGaps(this.#notedGaps, start) }
  }

  /** Saves the state of the clock for the next start. */
  async save(): Promise<void> {
    const { ages, gaps } = this.#observed()
    const [note, storeTime] = [ages.note, gaps.note]
    if (!note || (note === this.#noted && storeTime === this.#notedGaps)) return
    try {
      await AGES_FILE.in(this.#host.disk, this.#store.settings.rootDir).replace({ ...note, storeTime })
      this.#noted = note
      this.#notedGaps = storeTime
    } catch (error) {
      // a full disk has no space for it until files are deleted
      this.#host.log.debug({ error: messageOf(error) }, 'could not save the state of the clock; retrying')
    }
  }

  /** Called after the first `of`. */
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
