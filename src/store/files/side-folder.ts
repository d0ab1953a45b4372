import { errnoOf } from '../../base/errors.ts'
import type { Disk, File } from '../../base/host.ts'
import { replaceWithoutBackupSync } from '../../base/lone-file.ts'
import { filesIn } from './file-folders.ts'
import { offsetName, writeAll } from './file-sequence.ts'

/**
 * A folder of sidecar files: at most one small file for each log file, with the same name. No file stays open. All
 * methods throw the disk's errors.
 */
export class SideFolder {
  readonly dir: string
  readonly #disk: Disk
  readonly #unsyncedFiles = new Set<number>()
  /** Files whose sync has failed. A second sync could succeed without their data, so they are rewritten instead. */
  readonly #failedSyncs = new Set<number>()
  #hasNewNames = false

  constructor(disk: Disk, dir: string) {
    this.#disk = disk
    this.dir = dir
  }

  /** Start offsets of the log files that have a sidecar file in this folder. */
  list(): number[] {
    return filesIn(this.#disk, this.dir).map(Number)
  }

  /** Size of the side file for the log file that begins at `start`; 0 if there is none. */
  sizeOf(start: number): number {
    return this.#disk.statSync(this.#pathOf(start))?.sizeBytes ?? 0
  }

  /** Reads a part of a side file. Bytes beyond its end are returned as zeros. */
  read(start: number, position: number, bytes: number): Buffer {
    const content = Buffer.alloc(bytes)
    if (bytes === 0) return content
    const file = this.#disk.openSync(this.#pathOf(start), 'read')
    try {
      file.readSync(content, position)
      return content
    } finally {
      file.closeSync()
    }
  }

  write(start: number, position: number, content: Buffer): void {
    if (this.sizeOf(start) === 0) {
      if (!this.#disk.statSync(this.dir)) this.#disk.mkdirSync(this.dir)
      this.#hasNewNames = true
    }
    const file = this.#disk.openSync(this.#pathOf(start), 'create')
    try {
      writeAll(file, content, position)
      this.#unsyncedFiles.add(start)
    } finally {
      file.closeSync()
    }
  }

  /** Shortens a file durably. */
  cut(start: number, bytes: number): void {
    if (!this.#disk.statSync(this.#pathOf(start))) return
    const file = this.#disk.openSync(this.#pathOf(start), 'write')
    try {
      file.truncateSync(bytes)
      file.datasyncSync()
    } finally {
      file.closeSync()
    }
  }

  /** Adds the side files from this log offset on to the next `sync`. */
  markUnsyncedFrom(first: number): void {
    for (const start of this.list().filter((each) => each >= first)) {
      this.#unsyncedFiles.add(start)
      this.#hasNewNames = true
    }
  }

  /** Makes all writes durable, including those whose earlier sync has failed. */
  async sync(): Promise<void> {
    for (const start of this.#failedSyncs) {
      const bytes = this.sizeOf(start)
      if (bytes > 0) replaceWithoutBackupSync(this.#disk, this.#pathOf(start), this.read(start, 0, bytes))
      this.#failedSyncs.delete(start)
    }
    for (const start of [...this.#unsyncedFiles]) {
      if (!this.#unsyncedFiles.delete(start)) continue
      let file: File | undefined
      try {
        file = this.#disk.openSync(this.#pathOf(start), 'write')
        await file.datasync()
      } catch (error) {
        this.#failedSyncs.add(start)
        throw error
      } finally {
        file?.closeSync()
      }
    }
    if (!this.#hasNewNames) return
    this.#hasNewNames = false
    try {
      await this.#disk.syncDir(this.dir)
    } catch (error) {
      this.#hasNewNames = true
      throw error
    }
  }

  /** Deletes side files durably, because a replica takes one as a sign that its log file should exist. */
  deleteBefore(offset: number): void {
    const starts = this.list().filter((each) => each < offset)
    for (const start of starts) {
      this.#unsyncedFiles.delete(start)
      try {
        this.#disk.unlinkSync(this.#pathOf(start))
      } catch (error) {
        if (errnoOf(error) !== 'ENOENT') throw error
      }
    }
    if (starts.length > 0) this.#disk.syncDirSync(this.dir)
  }

  #pathOf(start: number): string {
    return `${this.dir}/${offsetName(start)}`
  }
}
