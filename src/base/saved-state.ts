import { backupOf, readNewest, replaceFile, replaceFileSync } from './atomic-file.ts'
import { messageOf } from './errors.ts'
import type { Disk, Logger } from './host.ts'
import { replaceAloneSync } from './lone-file.ts'
import { runToEnd } from './steps.ts'
import { readWorn } from './twin.ts'
import { type Reading, type RepairReports, TwinnedFile, type TwinOptions } from './twinned-file.ts'

/** The bytes of a small file. */
export interface Codec<Value> {
  encode(value: Value): Buffer
  /** Throws if the content is incomplete. */
  decode(content: Buffer): Value
}

/** Encodes a value as one line of JSON. */
export function jsonLine(value: unknown): Buffer {
  return Buffer.from(`${JSON.stringify(value)}\n`)
}

/** For JSON that operators read, and whose owner checks the content. */
export const INDENTED_JSON: Codec<object> = {
  encode: (value) => Buffer.from(`${JSON.stringify(value, undefined, 2)}\n`),
  decode: (content) => JSON.parse(content.toString()),
}

/** A value in a small file that is replaced atomically. The previous version stays as `.bak`. See also `TwinnedFile`. */
export class SavedState<Value> {
  readonly path: string
  readonly #disk: Disk
  readonly #codec: Codec<Value>
  readonly #twinned: TwinnedFile | undefined

  /** @param twin undefined for a file without a twin */
  constructor(disk: Disk, path: string, codec: Codec<Value>, twin?: TwinOptions) {
    this.#twinned = twin && new TwinnedFile(disk, path, twin)
    this.path = path
    this.#disk = disk
    this.#codec = codec
  }

  /**
   * Reads the file, or else its twin or its `.bak`.
   * @returns undefined if there is none
   * @throws MqError storeUnreadable if none can be decoded
   */
  read(): Value | undefined {
    return this.newest()?.value
  }

  /** Like `read`, and tells whether another file had the value. */
  newest(): { value: Value; isBackup: boolean } | undefined {
    return this.#newest(this.#codec.decode)
  }

  /** Like `read`, but a version also counts as unreadable if `take` throws. */
  readInto(take: (value: Value) => void): void {
    this.#newest((content) => take(this.#codec.decode(content)))
  }

  /**
   * Compares the file with its twin.
   * @throws as `read`
   */
  inspect(): Reading<unknown> {
    return this.#reading(this.#codec.decode)
  }

  /**
   * See `TwinnedFile.mend`.
   * @returns the size of the file
   */
  mend(reports: RepairReports): number {
    try {
      const reading = this.inspect()
      this.#twinned?.mend(reading, reports)
      return reading.found?.content.length ?? 0
    } catch (error) {
      // the reader of the file decides whether it can do without it
      reports.log.warn({ path: this.path, error: messageOf(error) }, 'the file has no intact version')
      return 0
    }
  }

  /** For a file that checks itself, and of which any older version is right: a damaged one gives way to its `.bak`. */
  dropIfDamaged(log: Logger): void {
    const { path } = this
    const content = readWorn(this.#disk, path)
    try {
      if (content) this.#codec.decode(content)
    } catch (error) {
      log.error(
        { path, error: messageOf(error) },
        'the file is damaged; deleting it, as it follows from the log',
      )
      if (this.#disk.statSync(backupOf(path))) this.#disk.renameSync(backupOf(path), path)
      else this.#disk.unlinkSync(path)
    }
  }

  replace(value: Value): Promise<void> {
    const content = this.#codec.encode(value)
    if (this.#isSaved(content)) return Promise.resolve()
    return this.#twinned?.replace([content]) ?? replaceFile(this.#disk, this.path, content)
  }

  /** @param isRepeated writes an unchanged value too, so that the `.bak` has it */
  replaceSync(value: Value, isRepeated = false): void {
    const content = this.#codec.encode(value)
    if (!isRepeated && this.#isSaved(content)) return
    if (this.#twinned) this.#twinned.replaceSync(content)
    else replaceFileSync(this.#disk, this.path, content)
  }

  /** Leaves no `.bak`: for a file that an operator may delete. */
  writeAloneSync(value: Value): void {
    const content = this.#codec.encode(value)
    if (this.#twinned) this.#twinned.writeAloneSync(content)
    else replaceAloneSync(this.#disk, this.path, content)
  }

  /** See `TwinnedFile.appended`. */
  appended(bytes: Buffer, at: number): void {
    this.#twinned?.appended(bytes, at)
  }

  /** A `.bak` that equals its file would hide the next write of a program that knows no twins. */
  #isSaved(content: Buffer): boolean {
    return this.#twinned?.has(content) ?? false
  }

  #newest<Result>(accept: (content: Buffer) => Result): { value: Result; isBackup: boolean } | undefined {
    return this.#twinned ? this.#reading(accept).found : readNewest(this.#disk, this.path, accept)
  }

  #reading<Result>(accept: (content: Buffer) => Result): Reading<Result> {
    if (!this.#twinned) return { found: undefined, verdict: undefined }
    return runToEnd(
      this.#twinned.reading(function* (content) {
        yield
        return accept(content)
      }),
    )
  }
}
