import type { AgesNote } from './ages-note.ts'

const DAY_MS = 24 * 3_600_000

/**
 * Maximum credible time without writes, between two files or since the last one. More means that
 * the clock was set or the broker was stopped.
 */
export const SILENCE_MS_MAX = 30 * DAY_MS

/** Part of a retention time that a broker may have been stopped, if a wrong clock cannot be ruled out. */
export const BELIEVED_PART = 1 / 3

/** Smaller changes of the clock are ignored: they do not make files expire early. */
export const SET_MS_MIN = 60_000

/** A file of the log, with the time of its last write by the wall clock of that time. */
export interface WrittenFile {
  readonly start: number
  readonly modifiedMs: number
}

/**
 * Computes how long ago the files of the log were written, so that setting the wall clock never
 * makes a file older. While the broker runs, ages grow with the monotonic clock.
 *
 * After a start, they are computed from the times of the files, newest first, and from a note of
 * when the clock was set forward. If the machine was not rebooted since the note, the note also
 * shows how far the clock was set in the meantime. After a reboot, a wrong clock cannot be
 * distinguished from time that has passed, and long periods are not counted: files are kept too
 * long rather than deleted too early. Has no side effects: the time is passed to each call.
 */
export class FileAges {
  /** State that the next start needs. */
  note: AgesNote | undefined
  /** Time before the start that is not counted, because the clock may be wrong. */
  doubtedMs = 0
  readonly #bootId: string | undefined
  /** By start offset; `writtenMs` is monotonic time. */
  #known = new Map<number, { readonly modifiedMs: number; writtenMs: number }>()
  /** After a reboot: the files then, the time since their last write by the wall clock, and the part of it that is wrong. */
  #reboot: { readonly files: { writtenMs: number }[]; readonly offMs: number; wrongMs: number } | undefined

  /** @param bootId see `Host.bootId` */
  constructor(bootId?: string, note?: AgesNote) {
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
    const isMeasured = this.#known.size > 0 || this.isSameBoot(monoMs)
    const setMs = isMeasured && note ? Math.max(aheadMs - note.aheadMs, 0) : 0
    const silences = new Silences(setMs, isMeasured ? SILENCE_MS_MAX : Math.min(believedMs, SILENCE_MS_MAX))
    const known = new Map<number, { modifiedMs: number; writtenMs: number }>()
    const forwardMs = new Map<number, number>()
    const agesMs: number[] = []
    let next = { modifiedMs: nowMs, writtenMs: monoMs }
    for (const { modifiedMs, start } of files.toReversed()) {
      const before = this.#known.get(start)
      const notedMs = note?.forwardMs.get(start) ?? 0
      const sinceMs = next.modifiedMs - modifiedMs
      const file =
        before?.modifiedMs === modifiedMs
          ? before
          : { modifiedMs, writtenMs: next.writtenMs - silences.lasted(sinceMs, notedMs) }
      const byMs = forwardOf(sinceMs - (next.writtenMs - file.writtenMs), notedMs)
      if (byMs > 0) forwardMs.set(start, byMs)
      next = file
      known.set(start, file)
      agesMs.unshift(monoMs - file.writtenMs)
    }
    this.#known = known
    if (!isMeasured) {
      this.doubtedMs = silences.doubtedMs ?? 0
      this.#reboot = { files: [...known.values()], offMs: agesMs.at(-1) ?? 0, wrongMs: 0 }
    }
    const sinceBootMs = Math.round(monoMs)
    this.#updateNote({ bootId: this.#bootId, sinceBootMs, aheadMs: Math.round(aheadMs), forwardMs })
    return agesMs
  }

  /** Other replicas can show that the clock was ahead after a reboot. That much time has not passed. */
  startedAhead(aheadMs: number): void {
    const reboot = this.#reboot
    if (!reboot) return
    const wrongMs = Math.min(Math.max(aheadMs, 0), reboot.offMs)
    for (const file of reboot.files) file.writtenMs += wrongMs - reboot.wrongMs
    reboot.wrongMs = wrongMs
  }

  /** A container may count from its own start. Its time is then shorter than that of the note. */
  isSameBoot(monoMs: number): boolean {
    const { note } = this
    return note?.bootId !== undefined && note.bootId === this.#bootId && monoMs >= note.sinceBootMs
  }

  /** Replaces the note if it has changed. Otherwise keeps the same object. */
  #updateNote(next: AgesNote): void {
    const { note } = this
    const isSame =
      note !== undefined &&
      note.bootId === next.bootId &&
      Math.abs(note.aheadMs - next.aheadMs) < SET_MS_MIN &&
      note.forwardMs.size === next.forwardMs.size &&
      [...next.forwardMs].every(([start, byMs]) => note.forwardMs.get(start) === byMs)
    if (!isSame) this.note = next
  }
}

/** Periods without writes, newest first: after the newest file, then between two files. */
class Silences {
  /** Length of the newest period if it is not credible, otherwise 0. */
  doubtedMs: number | undefined
  /**
   * How far the clock was set forward since these periods began. It is unknown in which of them, so
   * the newest ones are shortened.
   */
  #setMs: number
  #believedMs: number

  /** @param believedMs maximum credible length of the newest period */
  constructor(setMs: number, believedMs: number) {
    this.#setMs = setMs
    this.#believedMs = believedMs
  }

  /**
   * Returns the length of the next period.
   * @param sinceMs its length by the wall clock
   * @param notedMs how far the clock was set forward during it, or before it if the file was
   *   written after the note
   */
  lasted(sinceMs: number, notedMs: number): number {
    const setMs = this.#setMs + notedMs
    const silenceMs = Math.max(sinceMs - setMs, 0)
    this.#setMs = setMs - (Math.max(sinceMs, 0) - silenceMs)
    const isBelieved = silenceMs <= this.#believedMs
    this.doubtedMs ??= isBelieved ? 0 : silenceMs
    this.#believedMs = SILENCE_MS_MAX
    return isBelieved ? silenceMs : 0
  }
}

/** How far the clock was set forward. Keeps the saved value if it differs by less than a minute. */
function forwardOf(byMs: number, notedMs: number): number {
  if (Math.abs(byMs - notedMs) < SET_MS_MIN) return notedMs
  return byMs >= SET_MS_MIN ? Math.round(byMs) : 0
}
