import { writeWhole } from '../../../base/atomic-file.ts'
import { messageOf } from '../../../base/errors.ts'
import type { Disk, File, Host } from '../../../base/host.ts'
import { readOrEmptyIfDamaged } from '../../../base/twin.ts'
import { startsWith } from '../../../base/twin-verdict.ts'
import { JOURNAL_FOLDER, TWINS_FOLDER } from '../../../store/files/store-layout.ts'
import { journalsIn, validPartOf } from './journal-lines.ts'

/**
 * Second copies of the metadata journals. Line checksums cannot detect a lost end or file, or repair anything. A twin
 * is written after its journal and never synced, so its valid part is always a state that the journal had.
 */
export class JournalTwins {
  readonly #host: Pick<Host, 'disk' | 'log'>
  readonly #rootDir: string
  readonly #dir: string
  #file: File | undefined

  constructor(host: Pick<Host, 'disk' | 'log'>, rootDir: string) {
    this.#host = host
    this.#rootDir = rootDir
    this.#dir = TWINS_FOLDER.pathIn(rootDir)
  }

  /**
   * Restores incomplete journals from their twins before they are read, and deletes outdated twins.
   * @throws the disk's error
   */
  repairJournals(): void {
    const { disk, log } = this.#host
    const dir = JOURNAL_FOLDER.pathIn(this.#rootDir)
    for (const [name] of longerTwins(disk, this.#rootDir)) {
      log.warn({ path: `${dir}/${name}` }, 'the journal is damaged or incomplete; restoring it from its twin')
      disk.mkdirSync(dir)
      const twin = disk.openSync(`${this.#dir}/${name}`, 'write')
      try {
        twin.datasyncSync()
      } finally {
        twin.closeSync()
      }
      // Rename instead of copying, because that also works on a full disk.
      disk.renameSync(`${this.#dir}/${name}`, `${dir}/${name}`)
      for (const each of [dir, this.#dir]) disk.syncDirSync(each)
    }
    const journals = journalsIn(disk, dir)
    if (this.delete((name) => !journals.includes(name))) disk.syncDirSync(this.#dir)
  }

  get dir(): string {
    return this.#dir
  }

  begin(name: string): void {
    this.close()
    try {
      this.#host.disk.mkdirSync(this.#dir)
      this.#file = this.#host.disk.openSync(`${this.#dir}/${name}`, 'create')
    } catch (error) {
      this.#handleWriteError(error)
    }
  }

  write(bytes: Buffer, at: number): void {
    try {
      if (this.#file) writeWhole(this.#file, bytes, at)
    } catch (error) {
      this.#handleWriteError(error)
    }
  }

  /**
   * Deletes the chosen twins; returns whether any existed. Sync before deleting their journals, or startup restores
   * those.
   */
  delete(isChosen: (name: string) => boolean): boolean {
    const names = journalsIn(this.#host.disk, this.#dir).filter(isChosen)
    for (const name of names) this.#host.disk.unlinkSync(`${this.#dir}/${name}`)
    return names.length > 0
  }

  /** Deletes all twins, because the disk is full. Returns whether there were any. */
  freeSpace(): boolean {
    this.close()
    if (!this.delete(() => true)) return false
    this.#host.disk.syncDirSync(this.#dir)
    return true
  }

  close(): void {
    this.#file?.closeSync()
    this.#file = undefined
  }

  #handleWriteError(error: unknown): void {
    this.close()
    this.#host.log.debug({ error: messageOf(error) }, 'could not write the twin of the metadata journal')
  }
}

/** Yields the name and full content of each journal that lacks lines of its twin. Changes nothing. */
export function* longerTwins(disk: Disk, rootDir: string): Generator<readonly [string, Buffer]> {
  const [dir, twinsDir] = [JOURNAL_FOLDER.pathIn(rootDir), TWINS_FOLDER.pathIn(rootDir)]
  const twins = journalsIn(disk, twinsDir)
  const newest = journalsIn(disk, dir).at(-1)
  // A journal newer than all twins means that an older release has run since, so the twins are outdated.
  if (newest !== undefined && Number(newest) > Number(twins.at(-1))) return
  for (const name of twins) {
    const twin = readOrEmptyIfDamaged(disk, `${twinsDir}/${name}`) ?? Buffer.alloc(0)
    const journal = readOrEmptyIfDamaged(disk, `${dir}/${name}`) ?? Buffer.alloc(0)
    if (journal.equals(twin)) continue
    const [whole, rest] = [validPartOf(twin), validPartOf(journal)]
    if (whole.length > rest.length && startsWith(whole, rest)) yield [name, whole]
  }
}
