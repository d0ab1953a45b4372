import { dirname } from 'node:path'
import { errnoOf, MqError, messageOf } from '../../base/errors.ts'
import type { File, Host } from '../../base/host.ts'
import { readOrEmptyIfDamaged } from '../../base/twin.ts'
import { offsetName } from '../files/file-sequence.ts'
import type { HandlePool } from '../files/handle-pool.ts'
import { type StoreDirs, writableLogDirs } from '../store-settings.ts'
import { overwrite, overwriteSync } from './file-writes.ts'
import { decodeJsonFrame, frameBytes, isIntactFrame } from './json-frame.ts'
import type { ManifestEntry } from './manifest.ts'
import type { SegmentDirectory } from './segment-directory.ts'
import {
  directoryCopyPath,
  MANIFEST_FOLDER,
  RUNS_FOLDER,
  secondDirectoryCopyPath,
  segmentDirIn,
  segmentDirs,
  segmentNamesIn,
} from './segment-files.ts'

type FileEntry = Pick<ManifestEntry, 'name' | 'bytes' | 'directoryBytes' | 'object'>
type SegmentFolderHost = Pick<Host, 'disk' | 'log'>

/** Manages the segment files, and the copies of their tables of contents. Methods throw the disk's errors. */
export class SegmentFolder {
  isClosed = false
  /** Names of uncommitted segment files that a writer still owns. */
  readonly uncommitted = new Set<string>()
  /** Names of segment files that no saved manifest lists, and that the next sweep deletes. */
  readonly obsolete = new Set<string>()
  readonly pathOf: (name: string) => string
  /**
   * New folders that are not synced yet. After a failed sync they are created again, as a second sync proves nothing.
   */
  readonly #unsyncedDirs = new Set<string>()
  readonly #host: SegmentFolderHost
  readonly #place: StoreDirs
  readonly #handles: HandlePool
  readonly #segmentDirs: readonly string[]
  readonly #writableDirs: readonly string[]
  /** For each segment, the folder in which its file was found. Only used if the log has several folders. */
  readonly #foundDirs = new Map<string, string>()
  /** The running deletion of obsolete files. Re-adding a segment from the bucket must wait for it. */
  #sweeping: Promise<void> | undefined

  constructor(
    host: SegmentFolderHost,
    place: StoreDirs,
    handles: HandlePool,
    pathOf?: (name: string) => string,
  ) {
    this.pathOf = pathOf ?? ((name) => `${this.#dirOf(name)}/${name}`)
    this.#host = host
    this.#place = place
    this.#segmentDirs = segmentDirs(place)
    this.#writableDirs = writableLogDirs(place).map(segmentDirIn)
    this.#handles = handles
  }

  throwIfClosed(): void {
    if (this.isClosed) throw new MqError('shuttingDown', 'the store is being closed')
  }

  /** Names of all segments that have a file or a directory copy in any folder. */
  list(): Set<string> {
    return segmentNamesIn(this.#host.disk, this.#place)
  }

  /** Size of a segment's file; 0 if the file is missing. */
  sizeOf(name: string): number {
    return this.#host.disk.statSync(this.pathOf(name))?.sizeBytes ?? 0
  }

  /** Whether a segment is only in the bucket: it was uploaded, and its local file is missing or incomplete. */
  isRemote({ bytes, name, object }: FileEntry): boolean {
    return object !== undefined && this.sizeOf(name) < bytes
  }

  /** Deletes the file of a segment that the bucket has. */
  async evict(name: string): Promise<void> {
    const { disk } = this.#host
    const path = this.pathOf(name)
    this.reopen(name)
    if (disk.statSync(path)) await disk.unlink(path)
  }

  rename(draft: string, name: string): void {
    this.throwIfClosed()
    this.#host.disk.renameSync(this.pathOf(draft), `${this.#dirOf(draft)}/${name}`)
    this.reopen(name)
  }

  makeDirs(): void {
    const { disk } = this.#host
    const dirs = [...this.#writtenDirs, MANIFEST_FOLDER.pathIn(this.#place.rootDir)]
    for (const dir of this.#unsyncedDirs)
      if (disk.statSync(dir) && disk.listSync(dir).length === 0) disk.rmdirSync(dir)
    for (const dir of dirs.filter((each) => !disk.statSync(each))) {
      this.#unsyncedDirs.add(dir)
      disk.mkdirSync(dir)
    }
    for (const parent of new Set(dirs.map((dir) => dirname(dir)))) disk.syncDirSync(parent)
    this.#unsyncedDirs.clear()
  }

  create(logEnd: number, random: Host['random']): { name: string; file: File } {
    const { disk } = this.#host
    if (this.#unsyncedDirs.size > 0 || this.#writtenDirs.some((dir) => !disk.statSync(dir))) this.makeDirs()
    const name = `${offsetName(logEnd)}-${random.bytes(8).toString('hex')}`
    if (this.#pathsOf(name).some((path) => disk.statSync(path))) return this.create(logEnd, random)
    const dir = this.#writableDirs.reduce((best, each) =>
      disk.space(each).freeBytes > disk.space(best).freeBytes ? each : best,
    )
    const file = disk.openSync(`${dir}/${name}`, 'create')
    this.uncommitted.add(name)
    return { name, file }
  }

  async syncNames(): Promise<void> {
    for (const dir of this.#writtenDirs) await this.#host.disk.syncDir(dir)
  }

  /** Reads from a segment's file, and returns the number of bytes; 0 if the file is missing. */
  readSync(name: string, target: Buffer, at: number): number {
    this.throwIfClosed()
    try {
      return this.#handles.use(this.pathOf(name), 'read').readSync(target, at)
    } catch (error) {
      if (errnoOf(error) !== 'ENOENT') throw error
      return 0
    }
  }

  /** Like `readSync`, but asynchronous. */
  async read(name: string, target: Buffer, at: number): Promise<number> {
    this.throwIfClosed()
    try {
      const { file, release } = this.#handles.pin(this.pathOf(name), 'read')
      return await file.read(target, at).finally(release)
    } catch (error) {
      if (errnoOf(error) !== 'ENOENT') throw error
      return 0
    }
  }

  /** Closes a segment's cached handle, which would hide that the file was deleted or replaced. */
  reopen(name: string): void {
    this.#handles.close(this.pathOf(name))
    this.#foundDirs.delete(name)
  }

  saveDirectory(name: string, sealed: Buffer): Promise<void> {
    this.throwIfClosed()
    return overwrite(this.#host.disk, directoryCopyPath(this.#place.rootDir, name), sealed)
  }

  /** Writes both local copies of a bucket segment's table of contents. Call `syncNames` afterwards. */
  async saveRemoteDirectory(name: string, sealed: Buffer): Promise<void> {
    await this.#sweeping
    this.obsolete.delete(name)
    this.uncommitted.add(name)
    await this.saveDirectory(name, sealed)
    await overwrite(this.#host.disk, secondDirectoryCopyPath(this.#place.rootDir, name), sealed)
  }

  /** Writes the second copy of the table of contents of a local segment. Call `syncNames` afterwards. */
  async saveSecondDirectory(entry: FileEntry): Promise<void> {
    const sealed = this.#spareDirectory(entry)
    if (sealed)
      await overwrite(this.#host.disk, secondDirectoryCopyPath(this.#place.rootDir, entry.name), sealed)
  }

  /** Guesses a segment's manifest entry from its file, for use when the manifest is lost. The guess can be wrong. */
  guessEntry(name: string): FileEntry {
    const bytes = this.sizeOf(name)
    const copy = readOrEmptyIfDamaged(this.#host.disk, directoryCopyPath(this.#place.rootDir, name))
    if (copy && isIntactFrame(copy)) return { name, bytes, directoryBytes: frameBytes(copy.subarray(4)) }
    const length = Buffer.alloc(4)
    this.readSync(name, length, Math.max(bytes - length.length, 0))
    return { name, bytes, directoryBytes: Math.min(frameBytes(length), Math.floor(bytes / 2)) }
  }

  /** Reads a segment's table of contents. @throws MqError storeUnreadable if all three copies are damaged */
  directoryOf(entry: FileEntry): { directory: SegmentDirectory; isCopied: boolean } {
    const { name } = entry
    const copy = decodeJsonFrame<SegmentDirectory>(
      readOrEmptyIfDamaged(this.#host.disk, directoryCopyPath(this.#place.rootDir, name)),
    )
    const directory =
      copy?.name === name ? copy : decodeJsonFrame<SegmentDirectory>(this.#spareDirectory(entry))
    if (directory?.name === name) return { directory, isCopied: directory === copy }
    throw new MqError(
      'storeUnreadable',
      `${this.pathOf(name)} and ${directoryCopyPath(this.#place.rootDir, name)} are both damaged or missing. Put one of them back, restore a backup, or start without its messages with --accept-hole`,
    )
  }

  /** Restores missing or damaged copies of a segment's table of contents. @returns the paths that were written */
  copyDirectory(entry: ManifestEntry): string[] {
    const { disk } = this.#host
    const sealed = this.#spareDirectory(entry)
    if (!sealed) return []
    const paths = this.#copyPathsOf(entry).filter(
      (path) => !readOrEmptyIfDamaged(disk, path)?.subarray(0, sealed.length).equals(sealed),
    )
    for (const path of paths) {
      if (!disk.statSync(dirname(path))) this.makeDirs()
      overwriteSync(disk, path, sealed)
      disk.syncDirSync(dirname(path))
    }
    return paths
  }

  /** Deletes those of these segment files that were not committed. Never throws. */
  async discard(names: readonly string[], open: File | undefined): Promise<void> {
    for (const name of names) if (this.uncommitted.delete(name)) this.obsolete.add(name)
    try {
      open?.closeSync()
    } catch (error) {
      this.#host.log.warn({ error: messageOf(error) }, 'could not close an unfinished segment')
    }
    await this.sweep()
  }

  /** Deletes the obsolete files. Never throws: the next sweep tries again. */
  sweep(): Promise<void> {
    const sweep = this.#sweep()
    this.#sweeping = Promise.all([this.#sweeping, sweep]).then(() => undefined)
    return sweep
  }

  async #sweep(): Promise<void> {
    const { disk } = this.#host
    for (const name of this.#takeObsolete()) {
      try {
        this.reopen(name)
        for (const path of this.#pathsOf(name)) if (disk.statSync(path)) await disk.unlink(path)
      } catch (error) {
        this.#sweepFailed(name, error)
      }
    }
  }

  sweepSync(): void {
    const { disk } = this.#host
    for (const name of this.#takeObsolete()) {
      try {
        this.reopen(name)
        for (const path of this.#pathsOf(name)) if (disk.statSync(path)) disk.unlinkSync(path)
      } catch (error) {
        this.#sweepFailed(name, error)
      }
    }
  }

  *#takeObsolete(): Generator<string> {
    for (const name of [...this.obsolete]) {
      if (!this.isClosed && this.obsolete.delete(name)) yield name
    }
  }

  #sweepFailed(name: string, error: unknown): void {
    this.obsolete.add(name)
    this.#host.log.warn({ name, error: messageOf(error) }, 'could not delete a segment; retrying later')
  }

  #spareDirectory(entry: FileEntry): Buffer | undefined {
    const copies = this.#copyPathsOf(entry)
    const read = (path: string): Buffer | undefined =>
      readOrEmptyIfDamaged(this.#host.disk, path)?.subarray(0, entry.directoryBytes)
    const isOwn = (sealed: Buffer | undefined): boolean =>
      decodeJsonFrame<SegmentDirectory>(sealed)?.name === entry.name
    const inFile = this.#directoryInFile(entry)
    return isOwn(inFile) ? inFile : copies.map(read).find(isOwn)
  }

  #copyPathsOf({ name, object }: FileEntry): string[] {
    const { rootDir } = this.#place
    return [
      directoryCopyPath(rootDir, name),
      ...(object === undefined ? [] : [secondDirectoryCopyPath(rootDir, name)]),
    ]
  }

  #directoryInFile({ bytes, directoryBytes, name }: FileEntry): Buffer | undefined {
    const both = Buffer.alloc(2 * directoryBytes)
    this.readSync(name, both, bytes - both.length)
    return [both.subarray(0, directoryBytes), both.subarray(directoryBytes)].find(isIntactFrame)
  }

  #dirOf(name: string): string {
    const dirs = this.#segmentDirs
    if (dirs.length > 1 && !this.#foundDirs.has(name)) {
      const found = dirs.find((dir) => this.#host.disk.statSync(`${dir}/${name}`))
      if (found) this.#foundDirs.set(name, found)
    }
    return this.#foundDirs.get(name) ?? (dirs[0] as string)
  }

  #pathsOf(name: string): string[] {
    return [secondDirectoryCopyPath(this.#place.rootDir, name), ...this.#dirs.map((dir) => `${dir}/${name}`)]
  }

  get #dirs(): string[] {
    return [...this.#segmentDirs, RUNS_FOLDER.pathIn(this.#place.rootDir)]
  }

  get #writtenDirs(): string[] {
    return [...this.#writableDirs, RUNS_FOLDER.pathIn(this.#place.rootDir)]
  }
}
