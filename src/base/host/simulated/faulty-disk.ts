import { errnoOf, isOutOfFiles } from '../../errors.ts'
import type { Clock, Disk, DiskLock, DiskSpace, File, FileStat, OpenMode, Random } from '../../host.ts'
import { errnoError } from '../errno-error.ts'
import { CrashError, type DiskCall, DiskFaults, type DiskOp, type FaultFilter } from './disk-faults.ts'
import { type DirectoryNode, FileNode, FileTree, type LetterCase, namesOf } from './file-tree.ts'
import { MemoryDisk, type MemoryFile } from './memory-disk.ts'
import { PAGE_BYTES } from './page-image.ts'
import { randomBelow } from './random-range.ts'
import { type NameEdit, type PowerLossOutcome, UnsyncedChanges } from './unsynced-changes.ts'

/**
 * What happens to data whose datasync has failed. The kernel treats it as clean, so no later
 * datasync saves it.
 * - `rewritable`: it is saved if it is written again.
 * - `spoiled`: a page that the device never had is not saved even if it is written again and the
 *   datasync succeeds, until the file is truncated before it and extended. ext4 behaves like this.
 * - `reverted`: like `spoiled`, and reads immediately return the data on the device. With the other
 *   options this happens after `dropClean`.
 */
export type FailedSync = 'rewritable' | 'spoiled' | 'reverted'

export interface FaultyDiskOptions {
  /** Provides modification times. */
  readonly clock: Pick<Clock, 'nowMs'>
  /** Prefix of the `FileStat.id` of this disk's folders. Default: folders have no id. */
  readonly id?: string
  /** How the disk treats upper and lower case in names, as in `MemoryDisk`. */
  readonly letterCase?: LetterCase | undefined
  /**
   * Capacity for file content in bytes, as in `MemoryDisk`. When it is exceeded, writes are
   * shortened, then fail with ENOSPC.
   */
  readonly capacityBytes?: number | undefined
  /** Whether `ops` lists every op with its call site, which costs a stack trace each. Default: false. */
  readonly record?: boolean | undefined
  /** What a failed datasync does to the file. Default: `spoiled`. */
  readonly failedSync?: FailedSync | undefined
  /** Called before a file is created with this path, or renamed to it. */
  readonly onNewPath?: ((path: string) => void) | undefined
}

/** Initial content of a faulty disk. */
interface DiskContents {
  readonly root: DirectoryNode
  /** The changes that are not durable yet. Default: everything is durable. */
  readonly unsynced?: UnsyncedChanges
}

/**
 * A disk in memory that simulates failures, process crashes and power losses. It tracks what is
 * durable: bytes after a datasync of their file, names after `syncDirSync` of their directory. A
 * rename between two directories consists of two changes, each durable after the sync of its own
 * directory. After a crash the next disk is created from this one. It is faulty too, so that
 * recovery can also crash, and one crash can be tested with several outcomes. Closing a file and
 * releasing a lock never fail, not even after the crash.
 */
export class FaultyDisk implements Disk {
  /**
   * Files for which a datasync succeeded without saving all data, because it was written again
   * after a failed datasync. Tests check that no important file is in this set.
   */
  readonly falselySynced = new Set<string>()
  readonly #options: FaultyDiskOptions
  readonly #live: MemoryDisk
  readonly #unsynced: UnsyncedChanges
  readonly #faults: DiskFaults

  /** `contents` comes from another faulty disk after a crash. Default: an empty disk. */
  constructor(options: FaultyDiskOptions, contents?: DiskContents) {
    this.#options = options
    this.#live = new MemoryDisk(options, new FileTree(contents?.root, options.letterCase))
    this.#unsynced = contents?.unsynced ?? new UnsyncedChanges(options.failedSync !== 'rewritable')
    this.#faults = new DiskFaults(options.record ?? false)
  }

  /** Number of ops so far, which is also the index of the next one. */
  get opCount(): number {
    return this.#faults.opCount
  }

  /** All ops in order, if the disk records them. */
  get ops(): readonly DiskOp[] {
    return this.#faults.ops
  }

  get hasCrashed(): boolean {
    return this.#faults.hasCrashed
  }

  get capacityBytes(): number | undefined {
    return this.#live.capacityBytes
  }

  /** Changes the capacity, to fill the disk or to free space. */
  set capacityBytes(capacityBytes: number | undefined) {
    this.#live.capacityBytes = capacityBytes
  }

  /** Sets whether another program takes each block as soon as it is free. A copy of the disk starts with false. */
  set isFilledExternally(isFilled: boolean) {
    this.#live.isFilledExternally = isFilled
  }

  /**
   * Simulates a process crash in the op with this index: it and every later call throw
   * `CrashError`. `share` is the part of the op that takes effect first: 0 nothing, 1 all of it.
   * With a value in between, a write saves that share of its bytes and other ops have no effect.
   */
  crashAt(index: number, share = 0): void {
    this.#faults.crashAt(index, share)
  }

  /** Simulates a process crash now. Every later call throws `CrashError`. */
  crash(): void {
    this.#faults.crash('between two calls')
  }

  /**
   * Makes the calls that `when` selects fail with this errno, without effect. After a failed
   * datasync its data remains readable until `dropClean`, but no later datasync saves it; see
   * `FailedSync`.
   * @returns a function that removes the fault
   */
  fail(when: FaultFilter, errno: string): () => void {
    return this.#faults.add({ when, errno })
  }

  /**
   * Limits the writes that `when` selects to their first `keepBytes` bytes.
   * @returns a function that removes the fault
   */
  shorten(when: FaultFilter, keepBytes: number): () => void {
    return this.#faults.add({ when, keepBytes })
  }

  /**
   * Delays the asynchronous calls that `when` selects until the promise resolves. If it rejects,
   * they fail with its error. Synchronous calls cannot be delayed and throw.
   * @returns a function that removes the fault for later calls
   */
  delay(when: FaultFilter, until: (op: DiskOp) => Promise<void>): () => void {
    return this.#faults.add({ when, until })
  }

  /**
   * Like `delay`, but does not affect synchronous calls.
   * @returns a function that removes the fault for later calls
   */
  slowDown(when: FaultFilter, until: (op: DiskOp) => Promise<void>): () => void {
    return this.#faults.add({ when, until, skipsSync: true })
  }

  /**
   * Simulates low memory: clean pages are removed from the page cache, and later reads return the
   * data on the device. This loses the data of a failed datasync, and has no effect if none has
   * failed.
   * @param random removes each page with a probability of one half. Default: all pages are removed.
   */
  dropClean(random?: Random): void {
    for (const node of this.#unsynced.files)
      this.#dropCleanPages(node, () => !random || randomBelow(random, 2) === 0)
  }

  /** Flips the bits of `xor` in one byte, in the page cache and on the device. Not counted as an op. */
  corrupt(path: string, position: number, xor: number): void {
    const node = this.#live.tree.find(path, 'open')
    if (!(node instanceof FileNode)) throw errnoError('ENOENT', 'open', path)
    this.#keepTime(node, () => this.#unsynced.corrupt(node, position, xor))
  }

  /**
   * Simulates the loss of a page on the device. Reads and partial writes of it fail with EIO until
   * it is written completely or truncated. To simulate a device that is temporarily unavailable,
   * also `fail` all reads with EIO.
   * @returns false if the page waits for a sync: then nothing is lost
   */
  lose(path: string, position: number): boolean {
    const node = this.#live.tree.find(path, 'open')
    if (!(node instanceof FileNode)) throw errnoError('ENOENT', 'open', path)
    const page = Math.floor(position / PAGE_BYTES)
    let isLost = false
    this.#keepTime(node, () => {
      isLost = this.#unsynced.lose(node, page)
    })
    return isLost
  }

  /** Returns the disk for the next process after this one was killed: everything written so far is still there. */
  afterProcessKill(): FaultyDisk {
    this.crash()
    return this.#nextDisk(this.#unsynced.copy(this.#live.tree.root))
  }

  /** Returns another disk with the present content, and without faults. This one continues. */
  copy(options: FaultyDiskOptions = this.#options): FaultyDisk {
    return new FaultyDisk(options, this.#unsynced.copy(this.#live.tree.root))
  }

  /** Returns the disk after a power loss. `random` is used only for the outcome `torn`. */
  afterPowerLoss(outcome: PowerLossOutcome, random: Random): FaultyDisk {
    this.crash()
    const root = this.#unsynced.afterPowerLoss(this.#live.tree.root, outcome, random)
    return this.#nextDisk({ root })
  }

  openSync(path: string, mode: OpenMode): File {
    const file = this.#faults.perform({ kind: 'open', path }, () =>
      mode === 'create' && !this.#live.tree.find(path, 'open') ? undefined : this.#live.openSync(path, mode),
    )
    return new FaultyFile({
      live: file ?? this.#create(path),
      path,
      faults: this.#faults,
      unsynced: this.#unsynced,
      onLost: (node) => this.#options.failedSync === 'reverted' && this.#dropCleanPages(node, () => true),
      onFalselySynced: () => this.falselySynced.add(path),
    })
  }

  mkdirSync(path: string): void {
    const isThere = this.#faults.perform({ kind: 'stat', path }, () => this.#live.tree.find(path, 'mkdir'))
    if (isThere) this.#live.mkdirSync(path) // throws if it is a file
    const names = namesOf(path)
    for (let depth = 1; depth <= names.length; depth++) {
      const part = names.slice(0, depth).join('/')
      if (!this.#live.tree.find(part, 'mkdir')) this.#makeDirectory(part)
    }
  }

  listSync(path: string): string[] {
    return this.#faults.perform({ kind: 'list', path }, () => this.#live.listSync(path))
  }

  list(path: string): Promise<string[]> {
    return this.#faults.performLater({ kind: 'list', path }, () => this.#live.listSync(path))
  }

  statSync(path: string): FileStat | undefined {
    const { id } = this.#options
    const stat = this.#faults.perform({ kind: 'stat', path }, () => this.#live.statSync(path))
    return id !== undefined && stat?.isDirectory ? { ...stat, id: id + path } : stat
  }

  setModifiedSync(path: string, modifiedMs: number): void {
    this.#faults.perform({ kind: 'stat', path }, () => this.#live.setModifiedSync(path, modifiedMs))
  }

  dataEndSync(path: string, position: number, isCached = false): number {
    return this.#faults.perform({ kind: 'read', path }, () => {
      const node = this.#live.tree.find(path, 'open')
      if (node instanceof FileNode) checkNotLost(node, path, position, node.image.sizeBytes - position)
      if (isCached || !(node instanceof FileNode)) return this.#live.dataEndSync(path, position)
      return this.#unsynced.onDevice(node).dataEnd(position)
    })
  }

  isOnDeviceSync(path: string, from: number, end: number): boolean {
    return this.#faults.perform({ kind: 'read', path }, () => {
      const node = this.#live.tree.find(path, 'open')
      if (!(node instanceof FileNode)) return true
      // With a lost page the answer is unknown, so return true as a real disk does.
      if (node.image.hasLost(from, end - from)) return true
      const [shown, onDevice] = [Buffer.alloc(end - from), Buffer.alloc(end - from)]
      node.image.read(shown, from)
      this.#unsynced.onDevice(node).read(onDevice, from)
      return shown.equals(onDevice)
    })
  }

  isLostSync(path: string, position: number): boolean {
    try {
      return this.#faults.perform({ kind: 'read', path }, () => this.#isLost(path, position))
    } catch (error) {
      return notLostIfUnavailable(error)
    }
  }

  async isLost(path: string, position: number): Promise<boolean> {
    try {
      return await this.#faults.performLater({ kind: 'read', path }, () => this.#isLost(path, position))
    } catch (error) {
      return notLostIfUnavailable(error)
    }
  }

  renameSync(from: string, to: string): void {
    this.#options.onNewPath?.(to)
    this.#faults.perform({ kind: 'rename', path: from, to }, () => {
      const source = this.#live.tree.place(from, 'rename')
      const target = this.#live.tree.place(to, 'rename')
      this.#unsynced.watchDirectory(source.directory)
      this.#unsynced.watchDirectory(target.directory)
      this.#live.renameSync(from, to)
      if (source.node === target.node) return
      const given: NameEdit = [target.name, source.node]
      const taken: NameEdit = [source.name, undefined]
      const isOneDirectory = source.directory === target.directory
      if (isOneDirectory) this.#unsynced.namesChanged([source.directory, [given, taken]])
      else this.#unsynced.namesChanged([target.directory, [given]], [source.directory, [taken]])
    })
  }

  unlinkSync(path: string): void {
    this.#faults.perform({ kind: 'unlink', path }, () =>
      this.#remove(path, () => this.#live.unlinkSync(path)),
    )
  }

  unlink(path: string): Promise<void> {
    return this.#faults.performLater({ kind: 'unlink', path }, () =>
      this.#remove(path, () => this.#live.unlinkSync(path)),
    )
  }

  rmdirSync(path: string): void {
    this.#faults.perform({ kind: 'rmdir', path }, () => this.#remove(path, () => this.#live.rmdirSync(path)))
  }

  syncDirSync(path: string): void {
    const directory = this.#live.tree.directory(path, 'open')
    try {
      this.#faults.perform({ kind: 'syncDir', path }, () => this.#unsynced.directorySynced(directory))
    } catch (error) {
      this.#dirSyncFailed(directory, error)
    }
  }

  async syncDir(path: string): Promise<void> {
    const directory = this.#live.tree.directory(path, 'open')
    try {
      const call: DiskCall = { kind: 'syncDir', path }
      await this.#faults.performLater(call, () => this.#unsynced.directorySynced(directory))
    } catch (error) {
      this.#dirSyncFailed(directory, error)
    }
  }

  space(path: string): DiskSpace {
    return this.#faults.perform({ kind: 'space', path }, () => this.#live.space(path))
  }

  deviceReads(): number {
    return 0
  }

  lockSync(path: string): DiskLock {
    this.openSync(path, 'create').closeSync()
    return this.#faults.perform({ kind: 'lock', path }, () => this.#live.lockSync(path))
  }

  #isLost(path: string, position: number): boolean {
    const node = this.#live.tree.find(path, 'open')
    return node instanceof FileNode && node.image.isLost(Math.floor(position / PAGE_BYTES))
  }

  #dropCleanPages(node: FileNode, leaves: () => boolean): void {
    this.#keepTime(node, () => this.#unsynced.dropClean(node, leaves))
  }

  /** Changes a file without changing its modification time. */
  #keepTime(node: FileNode, change: () => void): void {
    const { modifiedMs } = node
    this.#live.change(node, change)
    node.modifiedMs = modifiedMs
  }

  #create(path: string): MemoryFile {
    this.#options.onNewPath?.(path)
    return this.#faults.perform({ kind: 'create', path }, () => {
      const { directory, name } = this.#live.tree.place(path, 'open')
      this.#unsynced.watchDirectory(directory)
      const file = this.#live.openSync(path, 'create')
      this.#unsynced.namesChanged([directory, [[name, file.node]]])
      return file
    })
  }

  #makeDirectory(path: string): void {
    this.#faults.perform({ kind: 'mkdir', path }, () => {
      const { directory, name } = this.#live.tree.place(path, 'mkdir')
      this.#unsynced.watchDirectory(directory)
      this.#live.mkdirSync(path)
      this.#unsynced.namesChanged([directory, [[name, directory.names.get(name)]]])
    })
  }

  #dirSyncFailed(directory: DirectoryNode, error: unknown): never {
    // These errors come from opening the directory or the store's lock, before the sync, so nothing is lost.
    const isSynced = !(error instanceof CrashError) && !isOutOfFiles(error)
    if (isSynced) this.#unsynced.directorySyncFailed(directory)
    throw error
  }

  #remove(path: string, change: () => void): void {
    const { directory, name } = this.#live.tree.place(path, 'unlink')
    this.#unsynced.watchDirectory(directory)
    change()
    this.#unsynced.namesChanged([directory, [[name, undefined]]])
  }

  #nextDisk(contents: DiskContents): FaultyDisk {
    return new FaultyDisk({ ...this.#options, capacityBytes: this.capacityBytes }, contents)
  }
}

/** An open file of a `FaultyDisk`. */
class FaultyFile implements File {
  readonly #live: MemoryFile
  readonly #path: string
  readonly #faults: DiskFaults
  readonly #unsynced: UnsyncedChanges
  readonly #onLost: (node: FileNode) => void
  readonly #onFalselySynced: () => void

  /** @param parts `onLost` is called after a failed datasync */
  constructor(parts: {
    live: MemoryFile
    path: string
    faults: DiskFaults
    unsynced: UnsyncedChanges
    onLost: (node: FileNode) => void
    onFalselySynced: () => void
  }) {
    this.#live = parts.live
    this.#path = parts.path
    this.#faults = parts.faults
    this.#unsynced = parts.unsynced
    this.#onLost = parts.onLost
    this.#onFalselySynced = parts.onFalselySynced
  }

  writeSync(buffers: readonly Buffer[], position: number): number {
    const call: DiskCall = { kind: 'write', path: this.#path, sizeBytes: bytesIn(buffers) }
    return this.#faults.perform(call, (sizeBytes) => this.#write(buffers, position, sizeBytes))
  }

  write(buffers: readonly Buffer[], position: number): Promise<number> {
    const call: DiskCall = { kind: 'write', path: this.#path, sizeBytes: bytesIn(buffers) }
    return this.#faults.performLater(call, (sizeBytes) => this.#write(buffers, position, sizeBytes))
  }

  readSync(target: Buffer, position: number): number {
    return this.#faults.perform({ kind: 'read', path: this.#path }, () => this.#read(target, position))
  }

  read(target: Buffer, position: number): Promise<number> {
    const call: DiskCall = { kind: 'read', path: this.#path }
    return this.#faults.performLater(call, () => this.#read(target, position))
  }

  async datasync(): Promise<void> {
    const { sequence } = this.#unsynced // data written while the call is delayed is not covered
    this.#live.datasyncSync() // throws if the file is closed
    try {
      await this.#faults.performLater({ kind: 'datasync', path: this.#path }, () =>
        this.#syncSucceeded(sequence),
      )
    } catch (error) {
      this.#syncFailed(sequence, error)
    }
  }

  datasyncSync(): void {
    const { sequence } = this.#unsynced
    this.#live.datasyncSync()
    try {
      this.#faults.perform({ kind: 'datasync', path: this.#path }, () => this.#syncSucceeded(sequence))
    } catch (error) {
      this.#syncFailed(sequence, error)
    }
  }

  truncateSync(sizeBytes: number): void {
    this.#faults.perform({ kind: 'truncate', path: this.#path }, () => {
      // Truncating zeroes the rest of the last page, so the kernel must read it. That fails if the page is lost.
      if (sizeBytes % PAGE_BYTES !== 0) checkNotLost(this.#live.node, this.#path, sizeBytes, 1)
      this.#unsynced.watchFile(this.#live.node)
      this.#live.truncateSync(sizeBytes)
      this.#unsynced.truncated(this.#live.node, sizeBytes)
    })
  }

  sizeSync(): number {
    return this.#faults.perform({ kind: 'stat', path: this.#path }, () => this.#live.sizeSync())
  }

  closeSync(): void {
    this.#live.closeSync()
  }

  #read(target: Buffer, position: number): number {
    checkNotLost(this.#live.node, this.#path, position, target.length)
    return this.#live.readSync(target, position)
  }

  #write(buffers: readonly Buffer[], position: number, sizeBytes: number): number {
    const bytes = copyOf(buffers).subarray(0, sizeBytes)
    if (bytes.length === 0 && bytesIn(buffers) > 0) throw errnoError('ENOSPC', 'write', this.#path)
    // The kernel must first read a page that is written in part, which fails if the page is lost.
    const end = position + bytes.length
    if (position % PAGE_BYTES !== 0) checkNotLost(this.#live.node, this.#path, position, 1)
    if (end % PAGE_BYTES !== 0) checkNotLost(this.#live.node, this.#path, end, 1)
    this.#unsynced.watchFile(this.#live.node)
    const written = this.#live.writeSync([bytes], position)
    if (written > 0) this.#unsynced.written(this.#live.node, position, bytes.subarray(0, written))
    return written
  }

  #syncSucceeded(sequence: number): void {
    if (!this.#unsynced.fileSynced(this.#live.node, sequence)) this.#onFalselySynced()
  }

  #syncFailed(sequence: number, error: unknown): never {
    if (!(error instanceof CrashError)) {
      this.#unsynced.fileSyncFailed(this.#live.node, sequence)
      this.#onLost(this.#live.node)
    }
    throw error
  }
}

/** Handles a failed test read: if all reads fail, the device is unavailable, and no page counts as lost. */
function notLostIfUnavailable(error: unknown): false {
  if (errnoOf(error) === undefined) throw error
  return false
}

/** @throws EIO if the device has lost any of these bytes */
function checkNotLost({ image }: FileNode, path: string, position: number, length: number): void {
  if (image.hasLost(position, length)) throw errnoError('EIO', 'read', path)
}

function bytesIn(buffers: readonly Buffer[]): number {
  let sizeBytes = 0
  for (const buffer of buffers) sizeBytes += buffer.length
  return sizeBytes
}

/** Shared read-only zeros. */
const ZEROS = Buffer.alloc(4 * 1024 * 1024)

/** Returns a read-only copy. Zeros are not copied, because each new store writes megabytes of them as reserve. */
function copyOf(buffers: readonly Buffer[]): Buffer {
  const [first] = buffers
  if (first && buffers.length === 1 && first.length > PAGE_BYTES) {
    const zeros = ZEROS.subarray(0, first.length)
    if (zeros.equals(first)) return zeros
  }
  return Buffer.concat(buffers)
}
