import type { SavedClockState } from './saved-clock-state.ts'

const DAY_MS = 24 * 3_600_000

/**
 * Maximum credible time without writes, between two files or since the last one. More means that
 * the clock was set or the broker was stopped.
 */
export const CREDIBLE_IDLE_MS_MAX = 30 * DAY_MS

/** Downtime across a reboot counts only up to this fraction of the retention time, as the clock may be wrong. */
export const CREDIBLE_DOWNTIME_FRACTION = 1 / 3

/** Smaller changes of the clock are ignored: they do not make files expire early. */
export const CLOCK_CHANGE_MS_MIN = 60_000

/** A file of the log, with the time of its last write by the wall clock of that time. */
export interface WrittenFile {
  readonly start: number
  readonly modifiedMs: number
}

/**
 * Computes how long ago the log files were written, so that setting the wall clock never makes a file older. While the
 * broker runs, ages grow with the monotonic clock.
 *
 * After a start, ages come from the file times, newest first, and from the saved record of forward clock changes.
 * Without a reboot since, that record also reveals later clock changes. After a reboot, a wrong clock cannot be told
 * from elapsed time, so long periods are not counted: files are kept too long rather than deleted too early. Has no
 * side effects: the time is passed to each call.
 */
export class FileAges {
  /** The clock state that must be saved for the next start. */
  note: SavedClockState | undefined
  /** Elapsed time before the start that does not count toward the files' ages, because the clock may be wrong. */
  doubtedMs = 0
  readonly #bootId: string | undefined
  /** The log files seen in the last call, by start offset. `writtenMs` is monotonic time. */
  #knownFiles = new Map<number, { readonly modifiedMs: number; writtenMs: number }>()
  /** After a reboot: the files at that time, the downtime by the wall clock, and how much of it is a clock error. */
  #reboot: { readonly files: { writtenMs: number }[]; readonly offMs: number; wrongMs: number } | undefined

  /** @param bootId identifies the current boot of the machine, to tell a restart from a reboot */
  constructor(bootId?: string, note?: SavedClockState) {
    this.#bootId = bootId
    this.note = note
  }

  /**
   * @param files all files, oldest first
   * @param time `monoMs` includes the time in which the machine slept; with a `bootId`, it is the
   *   time since the boot
   * @param believedMs how long the broker may have been stopped, if nothing else shows it
   * @returns the ages in ms, in the order of the files
   */
  agesOf(
    files: readonly WrittenFile[],
    { monoMs, nowMs }: { monoMs: number; nowMs: number },
    believedMs: number,
  ): number[] {
    const aheadMs = nowMs - monoMs
    const { note } = this
    const isMeasured = this.#knownFiles.size > 0 || this.isSameBoot(monoMs)
    const setMs = isMeasured && note ? Math.max(aheadMs - note.aheadMs, 0) : 0
    const silences = new IdlePeriods(
      setMs,
      isMeasured ? CREDIBLE_IDLE_MS_MAX : Math.min(believedMs, CREDIBLE_IDLE_MS_MAX),
    )
    const known = new Map<number, { modifiedMs: number; writtenMs: number }>()
    const forwardMs = new Map<number, number>()
    const agesMs: number[] = []
    let next = { modifiedMs: nowMs, writtenMs: monoMs }
    for (const { modifiedMs, start } of files.toReversed()) {
      const before = this.#knownFiles.get(start)
      const notedMs = note?.forwardMs.get(start) ?? 0
      const sinceMs = next.modifiedMs - modifiedMs
      const file =
        before?.modifiedMs === modifiedMs
          ? before
          : { modifiedMs, writtenMs: next.writtenMs - silences.nextLengthMs(sinceMs, notedMs) }
      const byMs = clockForwardMs(sinceMs - (next.writtenMs - file.writtenMs), notedMs)
      if (byMs > 0) forwardMs.set(start, byMs)
      next = file
      known.set(start, file)
      agesMs.unshift(monoMs - file.writtenMs)
    }
    this.#knownFiles = known
    if (!isMeasured) {
      this.doubtedMs = silences.doubtedMs ?? 0
      this.#reboot = { files: [...known.values()], offMs: agesMs.at(-1) ?? 0, wrongMs: 0 }
    }
    const sinceBootMs = Math.round(monoMs)
    this.#updateClockState({ bootId: this.#bootId, sinceBootMs, aheadMs: Math.round(aheadMs), forwardMs })
    return agesMs
  }

  /** Makes the files younger when other replicas show that the clock was `aheadMs` ahead after a reboot. */
  startedAhead(aheadMs: number): void {
    const reboot = this.#reboot
    if (!reboot) return
    const wrongMs = Math.min(Math.max(aheadMs, 0), reboot.offMs)
    for (const file of reboot.files) file.writtenMs += wrongMs - reboot.wrongMs
    reboot.wrongMs = wrongMs
  }

  /** Whether the saved state is from this boot. In a restarted container, the time since boot can have gone back. */
  isSameBoot(monoMs: number): boolean {
    const { note } = this
    return note?.bootId !== undefined && note.bootId === this.#bootId && monoMs >= note.sinceBootMs
  }

  /** Replaces the clock state if it has changed. Otherwise keeps the same object, so that no save is needed. */
  #updateClockState(next: SavedClockState): void {
    const { note } = this
    const isSame =
      note !== undefined &&
      note.bootId === next.bootId &&
      Math.abs(note.aheadMs - next.aheadMs) < CLOCK_CHANGE_MS_MIN &&
      note.forwardMs.size === next.forwardMs.size &&
      [...next.forwardMs].every(([start, byMs]) => note.forwardMs.get(start) === byMs)
    if (!isSame) this.note = next
  }
}

/** Periods without writes, newest first: after the newest file, then between two files. */
class IdlePeriods {
  /** Length of the newest period without writes if it is too long to be credible, otherwise 0. */
  doubtedMs: number | undefined
  /**
   * How far the clock was set forward at an unknown point in these idle periods. It is subtracted from the newest
   * periods.
   */
  #setForwardMs: number
  #credibleMs: number

  /** @param believedMs maximum credible length of the newest period */
  constructor(setMs: number, believedMs: number) {
    this.#setForwardMs = setMs
    this.#credibleMs = believedMs
  }

  /**
   * Returns the credible length of the next period without writes.
   * @param sinceMs its length by the wall clock
   * @param notedMs how far the clock was set forward during it, or before it if the file is newer than the saved state
   */
  nextLengthMs(sinceMs: number, notedMs: number): number {
    const setMs = this.#setForwardMs + notedMs
    const silenceMs = Math.max(sinceMs - setMs, 0)
    this.#setForwardMs = setMs - (Math.max(sinceMs, 0) - silenceMs)
    const isBelieved = silenceMs <= this.#credibleMs
    this.doubtedMs ??= isBelieved ? 0 : silenceMs
    this.#credibleMs = CREDIBLE_IDLE_MS_MAX
    return isBelieved ? silenceMs : 0
  }
}

/** How far the clock was set forward. Keeps the saved value if it differs by less than a minute. */
function clockForwardMs(byMs: number, notedMs: number): number {
  if (Math.abs(byMs - notedMs) < CLOCK_CHANGE_MS_MIN) return notedMs
  return byMs >= CLOCK_CHANGE_MS_MIN ? Math.round(byMs) : 0
}
