import { messageOf } from '../../base/errors.ts'
import type { Host } from '../../base/host.ts'
import type { StoreSettings } from '../store-settings.ts'
import { AGES_FILE, type AgesNote } from './ages-note.ts'
import { FileAges, type WrittenFile } from './file-ages.ts'
import { reservedMsOf } from './retention-plan.ts'

/**
 * Part of the retention time that a broker may have been stopped, if a wrong clock cannot be ruled
 * out.
 */
const BELIEVED_PART = 1 / 3

/** Connects `FileAges` with the machine's clock, and saves its note. */
export class LogAges {
  readonly #host: Host
  readonly #settings: StoreSettings
  #ages: FileAges | undefined
  #noted: AgesNote | undefined

  constructor(host: Host, settings: StoreSettings) {
    this.#host = host
    this.#settings = settings
  }

  /**
   * @param startedAheadMs see `GroupClock`
   * @returns the time since the last write to each file, in ms
   */
  of(files: readonly WrittenFile[], startedAheadMs: number): number[] {
    const { bootId, clock, disk, log: logger } = this.#host
    const { retention, rootDir } = this.#settings
    if (!this.#ages) {
      try {
        this.#noted = AGES_FILE.in(disk, rootDir).read()
      } catch (error) {
        logger.warn(
          { error: messageOf(error) },
          'could not read whether the clock was set; old messages are kept longer',
        )
      }
      this.#ages = new FileAges(bootId, this.#noted)
    }
    const time = { monoMs: clock.monoMs() + (clock.sleptMs?.() ?? 0), nowMs: clock.nowMs() }
    this.#ages.startedAhead(startedAheadMs)
    return this.#ages.agesOf(files, time, reservedMsOf(retention) * BELIEVED_PART)
  }

  /** Saves the state of the clock for the next start. */
  async save(): Promise<void> {
    const note = this.#ages?.note
    if (!note || note === this.#noted) return
    try {
      await AGES_FILE.in(this.#host.disk, this.#settings.rootDir).replace(note)
      this.#noted = note
    } catch (error) {
      // a full disk has no space for it until files are deleted
      this.#host.log.debug({ error: messageOf(error) }, 'could not save the state of the clock; retrying')
    }
  }

  /** Called after the first `of`. */
  warnAboutClock(): void {
    const hours = Math.round((this.#ages?.doubtedMs ?? 0) / 3_600_000)
    if (hours === 0) return
    this.#host.log.warn(
      { nowMs: this.#host.clock.nowMs(), hours },
      `the clock shows ${hours} h more than when the last message was stored. If it is wrong, correct it. If the broker was ` +
        'stopped that long, this time does not count towards fileReservedTime',
    )
  }
}
