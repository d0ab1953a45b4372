import { errnoOf, isOutOfFiles, MqError } from '../../base/errors.ts'
import type { LossTolerantDisk } from '../../base/host/worn/loss-tolerant-disk.ts'
import type { Disk, File } from '../../base/host.ts'
import { Mutex } from '../../base/mutex.ts'
import { type FileFolders, isSequenceFileName } from './file-folders.ts'
import { sizeOfFiles } from './file-size.ts'
import type { HandlePool, HandleUse } from './handle-pool.ts'
import type { Range } from './range-set.ts'
import type { ReadCheck } from './read-check.ts'

const NAME_DIGITS = 20

/** Name of the file that begins at `offset`: 20 digits (docs/protocol/storage.md). */
export function offsetName(offset: number): string {
  return String(offset).padStart(NAME_DIGITS, '0')
}

/** Decides which missing files are tolerated, by their start offset. */
export interface HoleRule {
  /** Whether the file is already recorded as lost. */
  readonly has: (start: number) => boolean
  /** Whether to accept the loss of this file. */
  readonly accepts: (start: number) => boolean
}

/** A disk that may also report which data the storage hardware has lost. */
type LossReportingDisk = Disk & Partial<Pick<LossTolerantDisk, 'hasLost'>>

const NO_HOLES: HoleRule = { has: () => false, accepts: () => false }

/**
 * Files of equal size in a folder that form one continuous stream (RocketMQ's MappedFileQueue).
 * Each file is named after the offset of its first byte. New files are sparse and have their full
 * size from the start, as RocketMQ requires.
 */
export class FileSequence {
  readonly dir: string
  /** Verifies the bytes of every read except the raw ones. Set for the files of a log. */
  check: ReadCheck | undefined
  readonly #disk: LossReportingDisk
  readonly #handles: HandlePool
  readonly #entryBytes: number | undefined
  /** Set if the files are spread over several folders. */
  readonly #folders: FileFolders | undefined
  #fileBytes: number
  /** Start offsets, ascending, without gaps. */
  #starts: number[] = []
  /** Start offset of the most recently used file, whose path is cached because it is usually needed again. */
  #usedStart = -1
  #usedPath = ''
  /** Whether files were created or deleted since `syncNames`. */
  #hasNewNames = false
  /** Created on first use, because each queue has a file sequence. */
  #nameSyncs: Mutex | undefined
  /** Whether syncing the folder has failed. A later sync would then not make the new file names durable. */
  #hasFailedDirSync = false

  /** @param parts `entryBytes`: existing files of another size are accepted if they hold whole entries */
  constructor(parts: {
    disk: LossReportingDisk
    handles: HandlePool
    dir: string
    fileBytes: number
    entryBytes?: number
    folders?: FileFolders | undefined
  }) {
    this.#disk = parts.disk
    this.#handles = parts.handles
    this.dir = parts.dir
    this.#fileBytes = parts.fileBytes
    this.#entryBytes = parts.entryBytes
    this.#folders = parts.folders
  }

  get fileBytes(): number {
    return this.#fileBytes
  }

  /**
   * Reads the names in the folder. A missing folder is an empty sequence.
   * @param repairsFrom offset after which nothing was known to be durable before a crash. There,
   *   files that a power loss has shortened get their full size, and missing files between others
   *   are created again, both filled with zeros. Default: nothing is repaired.
   * @param holes which other files may be missing between others; they are also created again,
   *   filled with zeros
   * @throws MqError storeUnreadable when a name or size is invalid, or a file between others is
   *   missing
   */
  load(repairsFrom = Number.POSITIVE_INFINITY, holes: HoleRule = NO_HOLES): void {
    this.#starts = []
    const found = this.#folders?.load(this.#disk) ?? this.#disk.listSync(this.dir)
    const names = found.filter(isSequenceFileName)
    if (this.#entryBytes !== undefined) {
      const rule = { setBytes: this.#fileBytes, entryBytes: this.#entryBytes }
      this.#fileBytes = sizeOfFiles(this.#disk, this.dir, names, rule)
    }
    for (const [index, name] of names.entries()) {
      const start = Number(name)
      if (start % this.fileBytes !== 0) {
        throw new MqError(
          'storeUnreadable',
          `${this.dirOf(start)}/${name} does not begin at a multiple of the file size (${this.fileBytes} bytes)`,
        )
      }
      if (this.#starts.length > 0) this.#fillGap(start, repairsFrom, holes)
      this.#starts.push(start)
      const mayBeShort = index === names.length - 1 || start + this.fileBytes > repairsFrom
      this.#ensureFullSize(start, mayBeShort || holes.has(start))
    }
    // The previous process may have been killed after creating a file and before syncing its name.
    if (repairsFrom !== Number.POSITIVE_INFINITY && !this.isEmpty) this.#hasNewNames = true
  }

  /** Lets the next `syncNames` sync the folders if a file begins at or after this offset. */
  markNamesUnsyncedFrom(offset: number): void {
    if ((this.#starts.at(-1) ?? -1) >= offset) this.#hasNewNames = true
  }

  #fillGap(start: number, repairsFrom: number, holes: HoleRule): void {
    while (start > this.endOffset) {
      const missing = this.endOffset
      if (missing + this.fileBytes <= repairsFrom && !holes.has(missing) && !holes.accepts(missing)) {
        throw new MqError(
          'storeUnreadable',
          `${this.pathOf(missing)} is missing; restore it, or start without it with --accept-hole`,
        )
      }
      this.create(missing)
    }
  }

  /**
   * Fills up the file of an offset with zeros if it was shortened, so that the next `load` accepts it.
   * @throws MqError storeUnreadable if it is too large; the disk's error
   */
  restoreSize(offset: number): void {
    if (this.has(offset)) this.#ensureFullSize(this.startOf(offset), true)
  }

  /** Extends a file to its full size if the process died while creating it. */
  #ensureFullSize(start: number, mayBeShort: boolean): void {
    const path = this.pathOf(start)
    const sizeBytes = this.#disk.statSync(path)?.sizeBytes ?? 0
    if (sizeBytes === this.fileBytes) return
    if (!mayBeShort || sizeBytes > this.fileBytes) {
      throw new MqError('storeUnreadable', `${path} has ${sizeBytes} bytes instead of ${this.fileBytes}`)
    }
    const file = this.#handles.use(path)
    file.truncateSync(this.fileBytes)
  }

  get isEmpty(): boolean {
    return this.#starts.length === 0
  }

  get fileCount(): number {
    return this.#starts.length
  }

  /** Offset of the first stored byte; 0 when empty. */
  get firstOffset(): number {
    return this.#starts[0] ?? 0
  }

  /** End offset of the last file; 0 when empty. */
  get endOffset(): number {
    const last = this.#starts.at(-1)
    return last === undefined ? 0 : last + this.fileBytes
  }

  /** Start offsets of all files, ascending. */
  get starts(): readonly number[] {
    return this.#starts
  }

  startOf(offset: number): number {
    return offset - (offset % this.fileBytes)
  }

  has(offset: number): boolean {
    return !this.isEmpty && offset >= this.firstOffset && offset < this.endOffset
  }

  pathOf(start: number): string {
    return `${this.dirOf(start)}/${offsetName(start)}`
  }

  /** Folder of the file that begins at `start`. */
  dirOf(start: number): string {
    return this.#folders?.dirOf(start, this.#fileBytes) ?? this.dir
  }

  /** Returns the open file that contains this offset. It is valid until the handle pool is used again. */
  fileAt(offset: number, use?: HandleUse): File {
    return this.#handles.use(this.#cachedPathOf(this.startOf(offset)), use)
  }

  #cachedPathOf(start: number): string {
    if (start !== this.#usedStart) {
      this.#usedStart = start
      this.#usedPath = this.pathOf(start)
    }
    return this.#usedPath
  }

  /** Creates the file that begins at `start`: after the last one, or at any multiple of the file size when empty. */
  create(start: number): File {
    const dir = this.#folders?.add(start, this.#fileBytes) ?? this.dir
    if (this.isEmpty) this.#disk.mkdirSync(dir)
    const file = this.#handles.create(this.pathOf(start))
    file.truncateSync(this.fileBytes)
    // Copy the array to keep it at its exact length. Most queues have one file, and `push` would reserve room for 17
    // elements.
    this.#starts = [...this.#starts, start]
    this.#hasNewNames = true
    return file
  }

  /** Durably creates the missing files before the first and after the last one, so that the sequence covers a range. */
  cover({ from, end }: Range): void {
    if (from >= end || (this.has(from) && this.has(end - 1))) return
    if (this.isEmpty) this.create(this.startOf(from))
    this.extendBack(from)
    while (this.endOffset < end) this.create(this.endOffset)
    this.syncNames()
  }

  /** Creates the files from the one that contains `offset` up to the first one, filled with zeros. */
  extendBack(offset: number): void {
    while (offset < this.firstOffset) {
      this.create(this.firstOffset - this.fileBytes)
      this.#starts.sort((one, other) => one - other)
    }
  }

  get #dirs(): readonly string[] {
    return this.#folders?.all ?? [this.dir]
  }

  /**
   * Makes the names of new files durable.
   * @throws the disk's error, and from then on at every call
   */
  syncNames(): void {
    this.#throwIfDirSyncFailed()
    if (!this.hasUnsyncedNames) return
    try {
      for (const dir of this.#dirs) this.#disk.syncDirSync(dir)
    } catch (error) {
      this.#hasFailedDirSync = !isOutOfFiles(error)
      throw error
    }
    this.#hasNewNames = false
  }

  /** Whether created or deleted names are not yet durable. */
  get hasUnsyncedNames(): boolean {
    return this.#hasNewNames || this.#nameSyncs?.isLocked === true || this.#hasFailedDirSync
  }

  /** Like `syncNames`, but asynchronous. Calls run one after the other, so that none hides the failure of another. */
  syncNamesAsync(isUrgent = false): Promise<void> {
    this.#nameSyncs ??= new Mutex()
    return this.#nameSyncs.run(() => this.#syncDirs(isUrgent))
  }

  async #syncDirs(isUrgent: boolean): Promise<void> {
    this.#throwIfDirSyncFailed()
    if (!this.#hasNewNames) return
    // Clear the flag first, so that names added during the sync are left to the next call.
    this.#hasNewNames = false
    try {
      for (const dir of this.#dirs) await this.#disk.syncDir(dir, isUrgent)
    } catch (error) {
      // The folder was deleted in the meantime, so there is nothing to sync.
      if (errnoOf(error) === 'ENOENT' && this.isEmpty) return
      if (isOutOfFiles(error)) this.#hasNewNames = true
      else this.#hasFailedDirSync = true
      throw error
    }
    // A blocking sync may have received the failure, which the kernel reports only once.
    this.#throwIfDirSyncFailed()
  }

  #throwIfDirSyncFailed(): void {
    if (!this.#hasFailedDirSync) return
    throw new MqError(
      'internal',
      `could not sync the file names in ${this.dir}; restart the broker to recover them`,
    )
  }

  /** Deletes the first file durably, so that a power loss cannot restore it while a later file is gone. */
  async deleteFirst(): Promise<void> {
    const start = this.#starts.shift()
    if (start === undefined) return
    const path = this.pathOf(start)
    this.#handles.close(path)
    try {
      await this.#disk.unlink(path)
    } catch (error) {
      if (errnoOf(error) !== 'ENOENT') {
        this.#starts.unshift(start)
        throw error
      }
    }
    this.#onFileDeleted(start)
    // The sync is urgent, because one that messages wait for may have to follow it.
    await this.syncNamesAsync(true)
  }

  /** Replaces the first file with the file at `path`. Reads that are under way still get the old content. */
  replaceFirst(path: string): void {
    this.#handles.close(this.pathOf(this.firstOffset))
    this.#disk.renameSync(path, this.pathOf(this.firstOffset))
    this.#hasNewNames = true
  }

  /** Drops cached paths: a new file with the same start may be created in another folder. */
  #onFileDeleted(start: number): void {
    this.#hasNewNames = true
    this.#folders?.forget(start)
    if (start === this.#usedStart) this.#usedStart = -1
  }

  /** Deletes all files. Any of them may exist again after a power loss. */
  clear(): void {
    for (const start of this.#starts) {
      this.#handles.close(this.pathOf(start))
      this.#disk.unlinkSync(this.pathOf(start))
      this.#onFileDeleted(start)
    }
    this.#starts = []
  }

  /**
   * Ends the stream at `offset`: deletes later files and fills the rest of the last file with
   * zeros.
   * @returns paths of the deleted files
   */
  truncate(offset: number): string[] {
    const deleted = this.deleteAfter(offset)
    const last = this.#starts.at(-1)
    if (last !== undefined && offset < last + this.fileBytes) this.wipeFrom(offset)
    return deleted
  }

  /** Whether the data that reads return between two offsets is really on disk, and not only in the page cache. */
  isOnDevice(from: number, end: number): boolean {
    return this.#starts.every((start) => {
      const [first, last] = [Math.max(from - start, 0), Math.min(end - start, this.fileBytes)]
      return first >= last || (this.#disk.isOnDeviceSync?.(this.pathOf(start), first, last) ?? true)
    })
  }

  /**
   * Whether reads between two offsets have found data that the disk has lost. Default for `end`: the end of the
   * sequence.
   */
  hasLost(from: number, end: number = this.endOffset): boolean {
    return this.#starts.some((start) => {
      const [first, last] = [Math.max(from - start, 0), Math.min(end - start, this.fileBytes)]
      return first < last && this.#disk.hasLost?.(this.pathOf(start), first, last) === true
    })
  }

  /** Replaces all bytes from `offset` on with zeros that use no disk space, and keeps the files. */
  wipeAfter(offset: number): void {
    for (const start of this.#starts) {
      if (start + this.fileBytes > offset) this.wipeFrom(Math.max(start, offset))
    }
  }

  /** Replaces all bytes from `offset` to the end of its file with zeros that use no disk space. */
  wipeFrom(offset: number): void {
    const start = this.startOf(offset)
    const file = this.#handles.use(this.pathOf(start))
    file.truncateSync(offset - start)
    file.truncateSync(this.fileBytes)
  }

  /**
   * Deletes the files that begin after `offset`, last first. Each deletion is durable before the
   * next, so that there is never a gap.
   */
  deleteAfter(offset: number): string[] {
    const deleted: string[] = []
    for (let last = this.#starts.at(-1); last !== undefined && last > offset; last = this.#starts.at(-1)) {
      const path = this.pathOf(last)
      this.#handles.close(path)
      this.#disk.unlinkSync(path)
      this.#starts.pop()
      this.#onFileDeleted(last)
      this.syncNames()
      deleted.push(path)
    }
    return deleted
  }

  /**
   * Writes all `bytes` from `offset` on, across files. Creates the next file if needed.
   * @throws the disk's error
   */
  writeSync(bytes: Buffer, offset: number): void {
    for (let done = 0; done < bytes.length; ) {
      const at = offset + done
      const start = this.startOf(at)
      const file = start >= this.endOffset ? this.create(start) : this.fileAt(at)
      const part = bytes.subarray(done, done + Math.min(bytes.length - done, start + this.fileBytes - at))
      writeAll(file, part, at - start)
      done += part.length
    }
  }

  /** Writes asynchronously to the file that begins at `start`, and returns the number of bytes written. */
  async write(start: number, buffers: readonly Buffer[], position: number): Promise<number> {
    const pin = this.#handles.pin(this.#cachedPathOf(start))
    try {
      return await pin.file.write(buffers, position)
    } finally {
      pin.release()
    }
  }

  /**
   * Reads `target.length` bytes from `offset` on, across files.
   * @returns bytes read; fewer at the end of the sequence
   */
  readSync(target: Buffer, offset: number): number {
    return this.#verifyRead(target, offset, this.readRawSync(target, offset))
  }

  /** Whether an earlier read has found a record in this range to mismatch the log's checksums. */
  isDamaged(from: number, end: number): boolean {
    return this.check?.isDamaged(from, end) ?? false
  }

  #verifyRead(target: Buffer, offset: number, bytes: number): number {
    if (bytes > 0 && this.has(offset)) this.check?.verify(target.subarray(0, bytes), offset)
    return bytes
  }

  /** Reads like `readSync`, but without verifying checksums, for callers that check the bytes themselves. */
  readRawSync(target: Buffer, offset: number): number {
    let done = 0
    while (done < target.length && this.has(offset + done)) {
      const start = this.startOf(offset + done)
      const within = offset + done - start
      const partBytes = Math.min(target.length - done, this.fileBytes - within)
      const part = partBytes === target.length ? target : target.subarray(done, done + partBytes)
      const bytes = this.fileAt(start, 'read').readSync(part, within)
      if (bytes === 0) break
      done += bytes
    }
    return done
  }

  /**
   * Finds the end of the last non-zero byte from `from` on, in the file that begins at `start`. Returns `from` when
   * there is none.
   * @param isCached whether to include data that only the page cache has after a failed sync
   */
  dataEnd(start: number, from: number, isCached: boolean): number {
    return start + this.#disk.dataEndSync(this.pathOf(start), from - start, isCached)
  }

  /** Like `readSync`, but asynchronous and within one file. */
  async read(target: Buffer, offset: number): Promise<number> {
    return this.#verifyRead(target, offset, await this.readRaw(target, offset))
  }

  /** Reads asynchronously without verifying checksums, for callers that check the bytes themselves. */
  async readRaw(target: Buffer, offset: number): Promise<number> {
    const start = this.startOf(offset)
    const pin = this.#handles.pin(this.pathOf(start), 'read')
    try {
      return await pin.file.read(target, offset - start)
    } finally {
      pin.release()
    }
  }

  /**
   * Makes the bytes of the file that begins at `start` durable. A failure closes the handle, which
   * can no longer be used. Bytes that were not durable by then must not be read from the file
   * again: they are written again from another source, after cutting the file (`wipeAfter`).
   */
  async datasync(start: number, isUrgent = false): Promise<void> {
    const pin = this.#handles.pin(this.#cachedPathOf(start))
    try {
      await pin.file.datasync(isUrgent)
    } catch (error) {
      this.#handles.close(this.pathOf(start))
      throw error
    } finally {
      pin.release()
    }
  }

  /** Like `datasync`, but synchronous, for start and stop. */
  datasyncSync(start: number): void {
    const file = this.#handles.use(this.pathOf(start), 'read')
    try {
      file.datasyncSync()
    } catch (error) {
      this.#handles.close(this.pathOf(start))
      throw error
    }
  }

  /** Time of the last write to the file, by the wall clock. */
  modifiedMs(start: number): number {
    return this.#disk.statSync(this.pathOf(start))?.modifiedMs ?? 0
  }

  /** Clears the list of files without deleting them, because their folder is deleted. */
  forget(): void {
    this.#starts = []
    this.#hasNewNames = false
  }
}

/**
 * Writes all `bytes` from `position` on, with as many calls as needed.
 * @throws the disk's error
 */
export function writeAll(file: File, bytes: Buffer, position: number): void {
  let done = 0
  while (done < bytes.length) done += file.writeSync([bytes.subarray(done)], position + done)
}

/** Shared read-only buffer of zeros. Allocating a large one each time would cause more full garbage collections. */
let zeros = Buffer.alloc(0)

/** Writes zeros to a part of a file, so that the file system allocates its blocks. */
export function writeZeros(file: File, bytes: number, position: number): void {
  if (zeros.length < bytes) zeros = Buffer.alloc(bytes)
  writeAll(file, zeros.subarray(0, bytes), position)
}
