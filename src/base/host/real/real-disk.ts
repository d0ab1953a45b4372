import fs from 'node:fs'
import { basename, dirname } from 'node:path'
import { promisify } from 'node:util'
import { errnoOf } from '../../errors.ts'
import type { Disk, DiskLock, DiskSpace, File, FileStat, LogFolder, Logger, OpenMode } from '../../host.ts'
import { errnoError } from '../errno-error.ts'
import { listedNames } from '../listed-names.ts'
import { dataEndOf, dataEndThroughCache } from '../zero-tail.ts'
import { isOnDevice } from './device-bytes.ts'
import { deviceReadsOfThread } from './device-reads.ts'
import { diskSpaceOf } from './disk-space.ts'
import { retryInUse } from './in-use.ts'
import { isPageLost, isPageLostSync, readDirect, readDirectSync } from './lost-page.ts'
import { makeDirs } from './make-dirs.ts'
import { mountOf } from './mount-table.ts'
import { checkFileUnlocked, lockFile, lockFileSync } from './real-disk-lock.ts'
import { withSlashes } from './slashes.ts'
import { SyncLimiter } from './sync-limiter.ts'

const { O_CREAT, O_DIRECTORY, O_RDONLY, O_RDWR } = fs.constants

const OPEN_FLAGS: Readonly<Record<OpenMode, number>> = {
  read: O_RDONLY,
  write: O_RDWR,
  create: O_RDWR | O_CREAT,
}

/** Limits background syncs. Shared by all disks, because the process has one thread pool. */
const backgroundSyncs = new SyncLimiter(process.env.UV_THREADPOOL_SIZE)

/**
 * The disks of the machine, accessed with `node:fs`. libuv repeats calls that write only a part or
 * are interrupted by a signal, but not interrupted reads (on FUSE and NFS).
 */
export class RealDisk implements Disk {
  /** Whether the system counts the bytes that this process reads from devices (Linux, with /proc/self/io). */
  readonly #countsReads = fs.existsSync('/proc/self/io')
  readonly #platform: string

  /** @param platform the operating system, as in `process.platform` */
  constructor(platform: string = process.platform) {
    this.#platform = platform
  }

  get refusesPipes(): boolean {
    return this.#platform === 'win32'
  }

  openSync(path: string, mode: OpenMode): File {
    return new RealFile(fs.openSync(path, OPEN_FLAGS[mode]), path, mode)
  }

  mkdirSync(path: string): void {
    makeDirs(path)
  }

  listSync(path: string): string[] {
    try {
      return listedNames(fs.readdirSync(path))
    } catch (error) {
      if (errnoOf(error) === 'ENOENT') return []
      throw error
    }
  }

  async list(path: string): Promise<string[]> {
    try {
      return listedNames(await fs.promises.readdir(path))
    } catch (error) {
      if (errnoOf(error) === 'ENOENT') return []
      throw error
    }
  }

  statSync(path: string): FileStat | undefined {
    const stat = fs.statSync(path, { throwIfNoEntry: false })
    return (
      stat && {
        sizeBytes: stat.size,
        modifiedMs: Math.floor(stat.mtimeMs),
        isDirectory: stat.isDirectory(),
        ...(stat.isDirectory() && { id: String(stat.ino) }),
      }
    )
  }

  setModifiedSync(path: string, modifiedMs: number): void {
    // Add half a millisecond, so that rounding the seconds cannot lower the time by one millisecond.
    const seconds = (modifiedMs + 0.5) / 1000
    fs.utimesSync(path, seconds, seconds)
  }

  dataEndSync(path: string, position: number, isCached = false): number {
    return isCached ? dataEndThroughCache(path, position) : dataEndOf(path, position)
  }

  isOnDeviceSync(path: string, from: number, end: number): boolean {
    return isOnDevice(path, from, end)
  }

  realPathSync(path: string): string {
    try {
      return withSlashes(fs.realpathSync(path), this.#platform)
    } catch (error) {
      const parent = dirname(path)
      if (errnoOf(error) !== 'ENOENT' || parent === path) return path
      return `${this.realPathSync(parent).replace(/\/$/, '')}/${basename(path)}`
    }
  }

  mountOfSync(path: string): string {
    return withSlashes(mountOf(path), this.#platform)
  }

  isLostSync(path: string, position: number, others: readonly string[]): boolean {
    return isPageLostSync(path, position, others)
  }

  isLost(path: string, position: number, others: readonly string[]): Promise<boolean> {
    return isPageLost(path, position, others)
  }

  renameSync(from: string, to: string): void {
    retryInUse(() => fs.renameSync(from, to), this.#platform)
  }

  unlinkSync(path: string): void {
    retryInUse(() => fs.unlinkSync(path), this.#platform)
  }

  unlink(path: string): Promise<void> {
    return fs.promises.unlink(path)
  }

  rmdirSync(path: string): void {
    fs.rmdirSync(path)
  }

  syncDirSync(path: string): void {
    const handle = fs.openSync(path, O_RDONLY | O_DIRECTORY)
    try {
      fs.fsyncSync(handle)
    } catch (error) {
      if (!this.#isDirSyncMissing(error)) throw withPathInError(error, path)
    } finally {
      fs.closeSync(handle)
    }
  }

  syncDir(path: string, isUrgent = false): Promise<void> {
    return isUrgent ? this.#syncDir(path) : backgroundSyncs.run(() => this.#syncDir(path))
  }

  async #syncDir(path: string): Promise<void> {
    const handle = await fs.promises.open(path, O_RDONLY | O_DIRECTORY)
    try {
      await handle.sync()
    } catch (error) {
      if (!this.#isDirSyncMissing(error)) throw withPathInError(error, path)
    } finally {
      await handle.close()
    }
  }

  /** Whether the error only means that Windows cannot sync a directory. That is safe: NTFS journals names. */
  #isDirSyncMissing(error: unknown): boolean {
    return this.#platform === 'win32' && errnoOf(error) === 'EPERM'
  }

  space(path: string): DiskSpace {
    return diskSpaceOf(fs.statfsSync(path))
  }

  deviceReads(): number | undefined {
    return this.#countsReads ? deviceReadsOfThread() : undefined
  }

  lockSync(path: string): DiskLock {
    return lockFileSync(path)
  }

  lock(path: string, log: Logger, logs?: readonly LogFolder[]): Promise<DiskLock> {
    return lockFile(path, log, logs)
  }

  checkUnlocked(path: string, log: Logger, logs?: readonly LogFolder[]): Promise<void> {
    return checkFileUnlocked(path, log, logs)
  }
}

/**
 * An open file of a `RealDisk`. Rejects calls after it was closed, and closes the file descriptor
 * only after pending calls are complete: the kernel reuses the number of a closed descriptor for
 * the next opened file.
 */
class RealFile implements File {
  readonly #handle: number
  readonly #path: string
  readonly #mode: OpenMode
  #open = true
  #callsUnderWay = 0

  constructor(handle: number, path: string, mode: OpenMode) {
    this.#handle = handle
    this.#mode = mode
    this.#path = path
  }

  writeSync(buffers: readonly Buffer[], position: number): number {
    this.#check('write')
    const [first] = buffers
    if (!first) return 0
    try {
      if (buffers.length === 1) return fs.writeSync(this.#handle, first, 0, first.length, position)
      return fs.writevSync(this.#handle, buffers, position)
    } catch (error) {
      throw withPathInError(error, this.#path)
    }
  }

  write(buffers: readonly Buffer[], position: number): Promise<number> {
    return this.#call('write', (done) => {
      const [first] = buffers
      if (!first) done(null, 0)
      else if (buffers.length === 1) fs.write(this.#handle, first, 0, first.length, position, done)
      else fs.writev(this.#handle, buffers, position, done)
    })
  }

  readSync(target: Buffer, position: number): number {
    this.#check('read')
    let done = 0
    while (done < target.length) {
      try {
        const count = fs.readSync(this.#handle, target, done, target.length - done, position + done)
        if (count === 0) break
        done += count
      } catch (error) {
        if (errnoOf(error) !== 'EINTR') throw withPathInError(error, this.#path)
      }
    }
    return done
  }

  async read(target: Buffer, position: number): Promise<number> {
    let done = 0
    while (done < target.length) {
      const [at, rest] = [position + done, target.length - done]
      try {
        const count = await this.#call<number>('read', (called) => {
          fs.read(this.#handle, target, done, rest, at, called)
        })
        if (count === 0) break
        done += count
      } catch (error) {
        if (errnoOf(error) !== 'EINTR') throw error
      }
    }
    return done
  }

  readPageSync(at: number): Buffer | undefined {
    return this.#ifSameFile(readDirectSync({ path: this.#path, at }))
  }

  async readPage(at: number): Promise<Buffer | undefined> {
    return this.#ifSameFile(await readDirect({ path: this.#path, at }))
  }

  /** Returns a direct read's data only if the file was not replaced meanwhile. A direct read reopens it by path. */
  #ifSameFile(read: Buffer | string): Buffer | undefined {
    if (typeof read === 'string' || !this.#open) return undefined
    const own = fs.fstatSync(this.#handle, { bigint: true })
    const there = fs.statSync(this.#path, { bigint: true, throwIfNoEntry: false })
    return own.ino === there?.ino && own.dev === there.dev ? read : undefined
  }

  datasync(isUrgent = false): Promise<void> {
    // A queued sync counts as a pending call, so the file stays open for it.
    return this.#call('fdatasync', (done) => {
      if (isUrgent) fs.fdatasync(this.#handle, done)
      else backgroundSyncs.run(() => promisify(fs.fdatasync)(this.#handle)).then(() => done(null), done)
    })
  }

  datasyncSync(): void {
    this.#check('fdatasync')
    try {
      fs.fdatasyncSync(this.#handle)
    } catch (error) {
      throw withPathInError(error, this.#path)
    }
  }

  truncateSync(sizeBytes: number): void {
    this.#check('ftruncate')
    try {
      fs.ftruncateSync(this.#handle, sizeBytes)
    } catch (error) {
      throw withPathInError(error, this.#path)
    }
  }

  sizeSync(): number {
    this.#check('fstat')
    return fs.fstatSync(this.#handle).size
  }

  closeSync(): void {
    this.#check('close')
    this.#open = false
    if (this.#callsUnderWay === 0) this.#closeHandle()
  }

  /** The last close of a deleted file frees its blocks, which can wait for the disk. Writers may need that space at once. */
  #closeHandle(): void {
    // An error loses nothing: the file was only read, and its descriptor is released anyway.
    if (this.#mode === 'read' && isDeleted(this.#handle)) fs.close(this.#handle, () => {})
    else fs.closeSync(this.#handle)
  }

  #call<Result = void>(
    syscall: string,
    begin: (done: (error: NodeJS.ErrnoException | null, result: Result) => void) => void,
  ): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.#check(syscall)
      this.#callsUnderWay++
      begin((error, result) => {
        this.#callsUnderWay--
        if (!this.#open && this.#callsUnderWay === 0) this.#closeHandle()
        if (error) reject(withPathInError(error, this.#path))
        else resolve(result)
      })
    })
  }

  #check(syscall: string): void {
    if (!this.#open) throw errnoError('EBADF', syscall, this.#path)
  }
}

function isDeleted(handle: number): boolean {
  try {
    return fs.fstatSync(handle).nlink === 0
  } catch {
    // NFS reports ESTALE for a file that another machine has deleted.
    return true
  }
}

/** Adds the path to errors of open files and folders. Node.js includes it only when it opens the file itself. */
function withPathInError(error: unknown, path: string): unknown {
  if (errnoOf(error) !== undefined && error instanceof Error && !('path' in error)) {
    error.message += ` '${path}'`
    Object.assign(error, { path })
  }
  return error
}
