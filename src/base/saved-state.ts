import { backupPathOf, readNewest, replaceFile, replaceFileSync } from './atomic-file.ts'
import { messageOf } from './errors.ts'
import type { Disk, Logger } from './host.ts'
import { replaceWithoutBackupSync } from './lone-file.ts'
import { runToEnd } from './steps.ts'
import { readOrEmptyIfDamaged } from './twin.ts'
import { type RepairReports, TwinnedFile, type TwinnedRead, type TwinOptions } from './twinned-file.ts'

/** Converts between a value and the content of a small file. */
export interface Codec<Value> {
  encode(value: Value): Buffer
  /** Throws if the content is incomplete. */
  decode(content: Buffer): Value
}

/** Encodes a value as one line of JSON. */
export function jsonLine(value: unknown): Buffer {
  return Buffer.from(`${JSON.stringify(value)}\n`)
}

/** Codec for JSON files that operators read. It does not validate the content; the caller must. */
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

  /** Like `read`, and also returns whether the value came from the twin or the `.bak`. */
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
  inspect(): TwinnedRead<unknown> {
    return this.#readWithTwin(this.#codec.decode)
  }

  /**
   * Makes the file and its twin equal again.
   * @returns the size of the file
   */
  repair(reports: RepairReports): number {
    try {
      const reading = this.inspect()
      this.#twinned?.repair(reading, reports)
      return reading.found?.content.length ?? 0
    } catch (error) {
      // Only warn: the code that reads the file decides whether it can continue without it.
      reports.log.warn({ path: this.path, error: messageOf(error) }, 'the file has no intact version')
      return 0
    }
  }

  /** Replaces an undecodable file by its `.bak`, or deletes it. Only for checksummed files whose old versions work. */
  dropIfDamaged(log: Logger): void {
    const { path } = this
    const content = readOrEmptyIfDamaged(this.#disk, path)
    try {
      if (content) this.#codec.decode(content)
    } catch (error) {
      log.error(
        { path, error: messageOf(error) },
        'the file is damaged; deleting it, as it follows from the log',
      )
      if (this.#disk.statSync(backupPathOf(path))) this.#disk.renameSync(backupPathOf(path), path)
      else this.#disk.unlinkSync(path)
    }
  }

  replace(value: Value): Promise<void> {
    const content = this.#codec.encode(value)
    if (this.#isSaved(content)) return Promise.resolve()
    return this.#twinned?.replace([content]) ?? replaceFile(this.#disk, this.path, content)
  }

  /** Replaces the file, blocking. @param isRepeated writes even an unchanged value, so that the `.bak` has it too */
  replaceSync(value: Value, isRepeated = false): void {
    const content = this.#codec.encode(value)
    if (!isRepeated && this.#isSaved(content)) return
    if (this.#twinned) this.#twinned.replaceSync(content)
    else replaceFileSync(this.#disk, this.path, content)
  }

  /** Writes the value without a `.bak`, for a file that an operator may delete. */
  writeWithoutBackupSync(value: Value): void {
    const content = this.#codec.encode(value)
    if (this.#twinned) this.#twinned.writeWithoutBackupSync(content)
    else replaceWithoutBackupSync(this.#disk, this.path, content)
  }

  /** Updates the twin after bytes were durably appended to the file. */
  appended(bytes: Buffer, at: number): void {
    this.#twinned?.appended(bytes, at)
  }

  /** Whether file and twin have this content already. Rewriting would keep the `.bak` from revealing other writers. */
  #isSaved(content: Buffer): boolean {
    return this.#twinned?.has(content) ?? false
  }

  #newest<Result>(accept: (content: Buffer) => Result): { value: Result; isBackup: boolean } | undefined {
    return this.#twinned ? this.#readWithTwin(accept).found : readNewest(this.#disk, this.path, accept)
  }

  #readWithTwin<Result>(accept: (content: Buffer) => Result): TwinnedRead<Result> {
    if (!this.#twinned) return { found: undefined, verdict: undefined }
    return runToEnd(
      this.#twinned.readInSteps(function* (content) {
        yield
        return accept(content)
      }),
    )
  }
}
