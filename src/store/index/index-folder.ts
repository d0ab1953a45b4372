import { temporaryPathOf } from '../../base/atomic-file.ts'
import type { Clock, Disk, Logger } from '../../base/host.ts'
import type { EntryChecksums } from '../files/entry-checksums.ts'
import { detectIndexShape } from './found-shape.ts'
import { IndexFile, type IndexShape, narrowShape } from './index-file.ts'

export interface IndexFolderParts {
  readonly disk: Disk
  readonly clock: Clock
  readonly log: Logger
  readonly dir: string
  readonly shape: IndexShape
  readonly logFileBytes?: number
  readonly checksums?: EntryChecksums
}

/** Gives the files of the key index their names and shapes. All methods can throw the disk's error. */
export class IndexFolder {
  /** Whether new index files get fewer hash slots than configured (`narrowShape`). */
  isNarrow = false
  /** Whether files were created since the last `sync`, by this process or by one that was killed. */
  hasNewNames = false
  #createdCount = 0
  readonly #parts: IndexFolderParts
  #shape: IndexShape
  #retiredName = ''

  constructor(parts: IndexFolderParts) {
    this.#parts = parts
    this.#shape = parts.shape
  }

  get narrowShape(): IndexShape {
    return narrowShape(this.#shape, this.#parts.logFileBytes ?? 0)
  }

  /** Path of the temporary compacted copy that will replace the oldest index file. */
  get copyPath(): string {
    return temporaryPathOf(this.#pathOf('packed'))
  }

  /** Names of the index files, oldest first. */
  names(): string[] {
    return this.#parts.disk.listSync(this.#parts.dir).filter((name) => /^\d{17}$/.test(name))
  }

  /** Name of an index file; '' if `file` is undefined. */
  nameOf(file: IndexFile | undefined): string {
    return file?.path.slice(this.#parts.dir.length + 1) ?? ''
  }

  /** Marks a file name as used up. A saved index position may refer to it, so new files get later names. */
  retire(name: string): void {
    if (name > this.#retiredName) this.#retiredName = name
  }

  /** Whether an index file with a later name has existed and was deleted, so that this one is not the newest ever. */
  isOutdated(file: IndexFile): boolean {
    return this.nameOf(file) < this.#retiredName
  }

  /** Makes new index files use the slot and entry counts of the existing ones, because RocketMQ rejects a mix. */
  adoptShape(): void {
    const paths = this.names().map((name) => this.#pathOf(name))
    const found = detectIndexShape(this.#parts.disk, paths, this.#shape, this.narrowShape)
    if (found === undefined || found === this.#shape) return
    this.#shape = found
    const text = 'the existing key index differs from maxHashSlotNum and maxIndexNum; keeping its values'
    this.#parts.log.warn({ ...found }, text)
  }

  /** @throws MqError storeUnreadable */
  open(name: string): IndexFile {
    const file = IndexFile.open(this.#parts.disk, this.#pathOf(name), this.#shape, this.narrowShape)
    file.checksums = this.#parts.checksums
    return file
  }

  createAfter(newest: IndexFile | undefined): IndexFile {
    const shape = this.isNarrow ? this.narrowShape : this.#shape
    const file = IndexFile.create(this.#parts.disk, this.#pathOf(this.#nameAfter(newest)), shape, newest)
    file.checksums = this.#parts.checksums
    this.hasNewNames = true
    this.#createdCount++
    return file
  }

  /**
   * Replaces the oldest file by the one at `copyPath`, and opens that. The file first gets an earlier name, so that no
   * start applies its saved number of entries to the copy.
   */
  replace(oldest: IndexFile): IndexFile {
    const name = String(BigInt(this.nameOf(oldest)) - 1n)
    this.retire(this.nameOf(oldest))
    oldest.close()
    for (const from of [oldest.path, this.copyPath]) {
      this.#parts.disk.renameSync(from, this.#pathOf(name))
      this.sync()
    }
    return this.open(name)
  }

  deleteCopy(): void {
    const { disk } = this.#parts
    if (disk.statSync(this.copyPath)) disk.unlinkSync(this.copyPath)
  }

  /** Deletes an index file whose messages will be indexed again from the log. */
  delete(name: string): void {
    const path = this.#pathOf(name)
    this.#parts.log.info({ path }, 'deleted an index file; rebuilding it from the log')
    this.#parts.disk.unlinkSync(path)
  }

  sync(): void {
    this.#parts.disk.syncDirSync(this.#parts.dir)
    this.hasNewNames = false
  }

  async syncAsync(): Promise<void> {
    const count = this.#createdCount
    await this.#parts.disk.syncDir(this.#parts.dir)
    if (count === this.#createdCount) this.hasNewNames = false
  }

  /** Current local time as yyyyMMddHHmmssSSS, or the last name plus one if the clock was set back. */
  #nameAfter(newest: IndexFile | undefined): string {
    const { clock } = this.#parts
    const last = [this.nameOf(newest), this.#retiredName].sort()[1] as string
    const time = clock.localTime(clock.nowMs())
    const two = [time.month, time.day, time.hour, time.minute, time.second].map((part) =>
      String(part).padStart(2, '0'),
    )
    const name = `${time.year}${two.join('')}${String(time.millisecond).padStart(3, '0')}`
    return name > last ? name : String(BigInt(last) + 1n)
  }

  #pathOf(name: string): string {
    return `${this.#parts.dir}/${name}`
  }
}
