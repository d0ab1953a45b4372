import type { Disk, DiskLock, DiskSpace, File, FileStat, Logger, OpenMode } from './host.ts'
import { type LogLocation, lockLogFolder, logLocationOf, takeLockFile } from './log-locks.ts'
import { StoreFile } from './store-file.ts'

/** Directories of one store. */
export interface StoreDirs {
  readonly rootDir: string
  /** Default: `commitlog` in `rootDir`. */
  readonly commitLogDir?: string | undefined
  /** Further folders of the commit log. */
  readonly moreLogDirs?: readonly string[]
}

export const LOCK_FILE = new StoreFile('lock', {
  about: 'locked by the process that uses the store',
  detectedBy: 'nothing',
  repairedFrom: 'scratch',
  backup: 'leftOut',
})

export const LOCK_OWNER_FILES = new StoreFile('ternmq/lock-owner*', {
  about: '[owner](../decisions/0018-a-store-has-one-owner.md) of the store',
  detectedBy: 'nothing',
  repairedFrom: 'scratch',
  backup: 'leftOut',
})

/**
 * Disk access for the process that owns a store directory. Every call first verifies that the
 * process still has the lock: after a pause (stopped process, suspended machine) another process
 * may have taken over the store, and its files must not be overwritten. Writes verify it again
 * afterwards, so that no message is acknowledged that the new owner may not have.
 */
export class LockedDisk implements Disk {
  readonly #disk: Disk
  readonly #locks: readonly DiskLock[]
  readonly #lockPath: string
  readonly #check: (isDone?: boolean) => void

  private constructor(disk: Disk, locks: readonly DiskLock[], rootDir: string) {
    this.#disk = disk
    this.#locks = locks
    this.#lockPath = lockPathOf(rootDir)
    this.#check = (isDone) => {
      for (const lock of locks) lock.check?.(isDone)
    }
  }

  /**
   * Locks a store directory, which is created if it is missing. Also locks the commit log if it is
   * outside that directory: two brokers with the same commit log would overwrite each other's
   * messages.
   * @throws MqError storeLocked; the disk's error
   */
  static async take(disk: Disk, dirs: StoreDirs, log: Logger): Promise<LockedDisk> {
    const { rootDir } = dirs
    if (!disk.statSync(rootDir)) disk.mkdirSync(rootDir)
    const logs = logsOf(disk, dirs)
    const locks = [await takeLockFile(disk, lockPathOf(rootDir), log, logs)]
    try {
      for (const place of logs) await lockLogFolder(disk, place, { log, locks, ownPath: lockPathOf(rootDir) })
      return new LockedDisk(disk, locks, rootDir)
    } catch (error) {
      for (const lock of locks) lock.release()
      throw error
    }
  }

  /**
   * Checks that no process uses an existing store directory. Takes no lock.
   * @throws MqError storeLocked; the disk's error
   */
  static async checkUnlocked(disk: Disk, dirs: StoreDirs, log: Logger): Promise<void> {
    await disk.checkUnlocked?.(lockPathOf(dirs.rootDir), log, logsOf(disk, dirs))
  }

  /** Opens a directory without a lock, for directories that can only be read. */
  static unlocked(disk: Disk, rootDir: string): LockedDisk {
    return new LockedDisk(disk, [], rootDir)
  }

  /** Called once when another process has taken the lock. */
  set onLost(onLost: (reason: string) => void) {
    for (const lock of this.#locks) lock.onLost = onLost
  }

  /** Releases all locks. */
  release(): void {
    // Release in reverse order, because the first lock removes files that the others use too.
    for (const lock of this.#locks.toReversed()) lock.release()
  }

  /** Returns a no-op lock for the store's own lock file, which this disk holds until `release`. */
  lockSync(path: string): DiskLock {
    return path === this.#lockPath ? { release: () => undefined } : this.#disk.lockSync(path)
  }

  openSync(path: string, mode: OpenMode): File {
    this.#check()
    // without a lock the file system is read-only and refuses to open files for writing
    const possible = mode === 'write' && this.#locks.length === 0 ? 'read' : mode
    return new LockedFile(this.#disk.openSync(path, possible), this.#check)
  }

  mkdirSync(path: string): void {
    this.#check()
    this.#disk.mkdirSync(path)
  }

  listSync(path: string): string[] {
    return this.#disk.listSync(path)
  }

  list(path: string): Promise<string[]> {
    return this.#disk.list(path)
  }

  statSync(path: string): FileStat | undefined {
    return this.#disk.statSync(path)
  }

  dataEndSync(path: string, position: number, isCached?: boolean): number {
    this.#check()
    return this.#disk.dataEndSync(path, position, isCached)
  }

  isOnDeviceSync(path: string, from: number, end: number): boolean {
    this.#check()
    return this.#disk.isOnDeviceSync?.(path, from, end) ?? true
  }

  isLostSync(path: string, position: number, others: readonly string[]): boolean {
    this.#check()
    return this.#disk.isLostSync?.(path, position, others) ?? false
  }

  async isLost(path: string, position: number, others: readonly string[]): Promise<boolean> {
    return (await this.#disk.isLost?.(path, position, others)) ?? false
  }

  get refusesPipes(): boolean {
    return this.#disk.refusesPipes ?? false
  }

  renameSync(from: string, to: string): void {
    this.#check()
    this.#disk.renameSync(from, to)
  }

  unlinkSync(path: string): void {
    this.#check()
    this.#disk.unlinkSync(path)
  }

  async unlink(path: string): Promise<void> {
    this.#check()
    await this.#disk.unlink(path)
  }

  rmdirSync(path: string): void {
    this.#check()
    this.#disk.rmdirSync(path)
  }

  syncDirSync(path: string): void {
    this.#disk.syncDirSync(path)
    this.#check(true)
  }

  async syncDir(path: string, isUrgent?: boolean): Promise<void> {
    await this.#disk.syncDir(path, isUrgent)
    this.#check(true)
  }

  space(path: string): DiskSpace {
    return this.#disk.space(path)
  }

  deviceReads(): number | undefined {
    return this.#disk.deviceReads()
  }
}

function lockPathOf(rootDir: string): string {
  return LOCK_FILE.pathIn(rootDir)
}

class LockedFile implements File {
  readonly #file: File
  readonly #check: (isDone?: boolean) => void

  constructor(file: File, check: (isDone?: boolean) => void) {
    this.#file = file
    this.#check = check
  }

  writeSync(buffers: readonly Buffer[], position: number): number {
    this.#check()
    const bytes = this.#file.writeSync(buffers, position)
    this.#check(true)
    return bytes
  }

  async write(buffers: readonly Buffer[], position: number): Promise<number> {
    this.#check()
    const bytes = await this.#file.write(buffers, position)
    this.#check(true)
    return bytes
  }

  /**
   * Reads, and renews the lock: opening a store can block the event loop for minutes, and other processes must still
   * see that this one is alive.
   */
  readSync(target: Buffer, position: number): number {
    this.#check()
    return this.#file.readSync(target, position)
  }

  read(target: Buffer, position: number): Promise<number> {
    return this.#file.read(target, position)
  }

  readPageSync(position: number): Buffer | undefined {
    this.#check()
    return this.#file.readPageSync?.(position)
  }

  async readPage(position: number): Promise<Buffer | undefined> {
    return this.#file.readPage?.(position)
  }

  async datasync(isUrgent?: boolean): Promise<void> {
    await this.#file.datasync(isUrgent)
    this.#check(true)
  }

  datasyncSync(): void {
    this.#file.datasyncSync()
    this.#check(true)
  }

  truncateSync(sizeBytes: number): void {
    this.#check()
    this.#file.truncateSync(sizeBytes)
  }

  sizeSync(): number {
    return this.#file.sizeSync()
  }

  closeSync(): void {
    this.#file.closeSync()
  }
}

function logsOf(disk: Disk, dirs: StoreDirs): LogLocation[] {
  const { rootDir, commitLogDir = `${rootDir}/commitlog`, moreLogDirs = [] } = dirs
  // a store that was copied with a symbolic link to its commit log shares the log with the copy
  const realPath = (path: string): string => disk.realPathSync?.(path) ?? path
  return [commitLogDir, ...moreLogDirs].map((dir) => logLocationOf(disk, realPath(rootDir), realPath(dir)))
}
