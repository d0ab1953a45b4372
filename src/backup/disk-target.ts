import { dirname } from 'node:path'
import { readFile } from '../base/atomic-file.ts'
import { errnoOf, isDiskFull, MqError, messageOf } from '../base/errors.ts'
import { LossTolerantDisk } from '../base/host/worn/loss-tolerant-disk.ts'
import type { Disk, DiskLock, File, Host } from '../base/host.ts'
import { replaceWithoutBackupSync } from '../base/lone-file.ts'
import { SILENT_LOG } from '../base/silent-log.ts'
import {
  type BackupTarget,
  FILES_DIR,
  LEASES_DIR,
  LOG_DIR,
  MANIFESTS_DIR,
  SCRATCH_FILE,
} from './backup-target.ts'
import { lockFolder } from './folder-lock.ts'
import type { Job } from './job.ts'

/** Stores backups in a local folder. */
export class DiskTarget implements BackupTarget {
  readonly place: string
  readonly takesSecrets = true
  readonly streams = 1
  readonly scratch: BackupTarget['scratch']
  readonly #disk: Disk
  readonly #lock: Pick<DiskLock, 'release'> | undefined

  constructor(disk: Disk, dir: string, lock?: Pick<DiskLock, 'release'>) {
    this.place = dir
    this.scratch = { disk, path: `${dir}/${SCRATCH_FILE}` }
    this.#disk = disk
    this.#lock = lock
  }

  /**
   * Creates and locks the backup folder. If the disk has no room for the lock file, this fails, and even old backups
   * cannot be pruned.
   * @throws MqError; the disk's error
   */
  static async openLocked(host: Host, dir: string): Promise<DiskTarget> {
    const backupTarget = new DiskTarget(host.disk, dir)
    try {
      backupTarget.#prepare()
      const locked = await lockFolder(
        host,
        dir,
        `another backup is writing to ${dir}: wait until it has ended`,
      )
      return new DiskTarget(locked, dir, locked)
    } catch (cause) {
      if (!isDiskFull(cause)) throw cause
      const rest =
        backupTarget.#backupCount > 1 ? '. With 64 KiB free, a lower --keep can delete old backups' : ''
      throw new MqError(
        'notWritable',
        `the disk of ${dir} has no space even for a lock (${messageOf(cause)}). Nothing was copied or deleted. Free space on that disk${rest}`,
        { cause },
      )
    }
  }

  namesIn(dir: string): string[] {
    return this.#disk.listSync(this.#pathOf(dir))
  }

  sizeOf(key: string): number | undefined {
    return this.#disk.statSync(this.#pathOf(key))?.sizeBytes
  }

  refresh(): Promise<void> {
    return Promise.resolve()
  }

  async read(key: string): Promise<Buffer | undefined> {
    return readFile(this.#disk, this.#pathOf(key))
  }

  /** Reads a file in chunks. An unreadable disk page reads as zeros. */
  async *chunksOf(key: string, bytes: number, job: Job): AsyncIterable<Buffer> {
    let file: File | undefined
    try {
      file = new LossTolerantDisk(this.#disk, SILENT_LOG).openSync(this.#pathOf(key), 'read')
      yield* job.chunksOf(file, bytes)
    } catch (error) {
      if (errnoOf(error) !== 'ENOENT') throw error
    } finally {
      file?.closeSync()
    }
  }

  async keep(key: string, file: File): Promise<void> {
    try {
      await file.datasync(true)
    } finally {
      file.closeSync()
    }
    this.#disk.renameSync(this.scratch.path, this.#pathOf(key))
  }

  async commit(key: string, content: Buffer): Promise<void> {
    for (const name of [LOG_DIR, FILES_DIR]) this.#disk.syncDirSync(this.#pathOf(name))
    replaceWithoutBackupSync(this.#disk, this.#pathOf(key), content)
  }

  async delete(keys: readonly string[]): Promise<void> {
    for (const key of keys) this.#disk.unlinkSync(this.#pathOf(key))
    this.#disk.syncDirSync(this.#pathOf(MANIFESTS_DIR))
  }

  async release(): Promise<void> {
    this.#lock?.release()
  }

  /**
   * Creates the backup folder if needed, but not its parent, which may be an unmounted disk.
   * @throws MqError invalidParameter if the folder has other content
   */
  #prepare(): void {
    const [dir, disk] = [this.place, this.#disk]
    const parent = dirname(dir)
    if (!disk.statSync(parent)) throw invalidFolderError(`${parent} does not exist: create or mount it first`)
    if (disk.statSync(dir)?.isDirectory === false) throw invalidFolderError(`${dir} is a file: give a folder`)
    const isNew = !disk.statSync(dir)
    const names = disk.listSync(dir)
    if (names.includes(LEASES_DIR))
      throw invalidFolderError(`${dir} has backups that were written to a URL: give it as file://${dir}`)
    if (
      names.length > 0 &&
      !(names.includes(MANIFESTS_DIR) && names.every(isOwnName)) &&
      this.#backupCount === 0
    )
      throw invalidFolderError(
        `${dir} has other files than backups, such as ${names[0]}: give a new or empty folder`,
      )
    for (const name of [MANIFESTS_DIR, LOG_DIR, FILES_DIR]) {
      disk.mkdirSync(`${dir}/${name}`)
      disk.syncDirSync(dir)
    }
    if (isNew) disk.syncDirSync(parent)
  }

  get #backupCount(): number {
    return this.namesIn(MANIFESTS_DIR).filter((name) => /^\d{8}$/.test(name)).length
  }

  #pathOf(key: string): string {
    return `${this.place}/${key}`
  }
}

/** Whether a file or folder name is one that backups or their lock create in the backup folder. */
function isOwnName(name: string): boolean {
  return (
    [MANIFESTS_DIR, LOG_DIR, FILES_DIR, 'ternmq'].includes(name) ||
    /^(lock|unfinished|copy\.tmp|\.)/.test(name)
  )
}

function invalidFolderError(message: string): MqError {
  return new MqError('invalidParameter', message)
}
