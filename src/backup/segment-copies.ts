import { errnoOf, MqError } from '../base/errors.ts'
import type { Disk, File } from '../base/host.ts'
import { deletedTopicsIn } from '../store/consume-queue/queue-inventory.ts'
import { isIntactFrame } from '../store/segments/json-frame.ts'
import type { ManifestEntry, Manifest as SegmentList } from '../store/segments/manifest.ts'
import { manifestIn, OfflineSegments } from '../store/segments/offline-segments.ts'
import {
  directoryCopyPath,
  RUNS_FOLDER,
  secondDirectoryCopyPath,
  segmentDirs,
} from '../store/segments/segment-files.ts'
import type { StoreDirs } from '../store/store-settings.ts'
import type { BackupFolder } from './backup-folder.ts'
import type { HeldFiles } from './held-files.ts'
import type { Job } from './job.ts'
import { StoreChangedError } from './live-log.ts'
import type { SavedSegments, SegmentFile } from './manifest.ts'
import { fileWith, saveFile } from './state-files.ts'

/** Attempts to read the segment list. The broker overwrites both copies in place, so a read can find both torn. */
const READS_MAX = 5

interface SegmentCopiesParts {
  readonly disk: Disk
  readonly place: StoreDirs
  readonly held: HeldFiles
  readonly folder: BackupFolder
  readonly job: Job
  /** Called after each copied file. `files` lists all files so far, if resuming the backup needs that list. */
  readonly onCopied: (files: readonly SegmentFile[] | undefined, file: SegmentFile) => Promise<void>
}

/** The segments of one store that a backup has so far. A segment never changes, so its name identifies it. */
export class SegmentCopies {
  readonly #parts: SegmentCopiesParts
  /** The copied segment files, by their path in the backup. */
  readonly #files = new Map<string, SegmentFile>()

  /**
   * @param known segments from earlier backups. Damaged ones are copied again, as an operator may have replaced them
   */
  constructor(parts: SegmentCopiesParts, known: readonly SegmentFile[]) {
    this.#parts = parts
    for (const file of known)
      if (file.fault === undefined && parts.folder.has(file)) this.#files.set(file.path, file)
  }

  /**
   * Reads the store's current segment list. Undefined if there is none.
   * @throws MqError storeUnreadable
   */
  list(): SegmentList | undefined {
    for (let attempt = 1; ; attempt++) {
      try {
        return manifestIn(this.#parts.disk, this.#parts.place)
      } catch (error) {
        if (!(error instanceof MqError) || attempt === READS_MAX) throw error
      }
    }
  }

  /** Returns the paths of the segment files that are not copied yet. */
  missingPaths(list: SegmentList | undefined): string[] {
    return this.#uncopiedSegments(list).map((entry) =>
      entry.object === undefined
        ? this.#findSegmentPath(entry)
        : directoryCopyPath(this.#parts.place.rootDir, entry.name),
    )
  }

  /** Copies the current segments before the backup's consistent cut. Skips those that the broker drops meanwhile. */
  async copyAhead(): Promise<void> {
    for (const entry of this.#beginCopyPhase(this.list())) await this.#copy(entry)
  }

  /** Copies the listed segments that the backup still lacks. @throws StoreChangedError; the disk's error */
  async save(list: SegmentList): Promise<SavedSegments> {
    for (const entry of this.#beginCopyPhase(list))
      if (!(await this.#copy(entry))) throw new StoreChangedError('a segment was replaced')
    return { list, files: list.segments.flatMap(pathsOf).flatMap((path) => this.#files.get(path) ?? []) }
  }

  #uncopiedSegments(list: SegmentList | undefined): ManifestEntry[] {
    return list?.segments.filter((entry) => pathsOf(entry).some((path) => !this.#files.has(path))) ?? []
  }

  #beginCopyPhase(list: SegmentList | undefined): ManifestEntry[] {
    const missing = this.#uncopiedSegments(list)
    const totalBytes = missing.reduce(
      (sum, { bytes, directoryBytes, object }) => sum + (object === undefined ? bytes : 0) + directoryBytes,
      0,
    )
    if (missing.length > 0) this.#parts.job.begin('copying segments', totalBytes)
    return missing
  }

  /** @returns false if the broker has dropped the segment */
  async #copy(entry: ManifestEntry): Promise<boolean> {
    const [path, directoryPath] = pathsOf(entry)
    if (directoryPath === undefined) return this.#copyRemote(entry, path)
    if (!this.#files.has(path)) {
      const file = await this.#copyFile(this.#findSegmentPath(entry), path, entry.bytes, entry)
      if (file.bytes < entry.bytes && !this.#isStillListed(entry)) return false
      await this.#add(file)
    }
    const original = directoryCopyPath(this.#parts.place.rootDir, entry.name)
    // A segment's saved directory needs no check: a starting broker rebuilds a bad one from the segment.
    if (!this.#files.has(directoryPath))
      await this.#add(await this.#copyFile(original, directoryPath, entry.directoryBytes))
    return true
  }

  /** Copies the directory of a segment in the bucket. A resumed backup finds such copies by hash, so none is listed. */
  async #copyRemote(entry: ManifestEntry, path: string): Promise<boolean> {
    const sealed = Buffer.alloc(entry.directoryBytes)
    const isIntact = [directoryCopyPath, secondDirectoryCopyPath].some(
      (pathIn) =>
        this.#read(pathIn(this.#parts.place.rootDir, entry.name), sealed, 0) > 0 && isIntactFrame(sealed),
    )
    if (!isIntact && !this.#isStillListed(entry)) return false
    const { isNew, stored } = await saveFile(this.#parts, {
      path,
      file: fileWith(sealed),
      bytes: sealed.length,
    })
    const file = { path, ...stored, fault: isIntact ? undefined : 'only the bucket describes this segment' }
    this.#files.set(path, file)
    if (isNew) await this.#parts.onCopied(undefined, file)
    return true
  }

  /** Whether the segment list still has this entry unchanged. An uploaded segment may have lost its local file. */
  #isStillListed(entry: ManifestEntry): boolean {
    return (
      this.list()?.segments.some(({ name, object }) => name === entry.name && object === entry.object) ??
      false
    )
  }

  /** Returns the path of a segment's file, or any of its possible paths if the file is missing. */
  #findSegmentPath({ name }: ManifestEntry): string {
    const { disk, held, place } = this.#parts
    const paths = segmentDirs(place).map((dir) => `${dir}/${name}`)
    return paths.find((path) => held.get(path) ?? disk.statSync(path)) ?? (paths[0] as string)
  }

  #add(file: SegmentFile): Promise<void> {
    this.#files.set(file.path, file)
    return this.#parts.onCopied([...this.#files.values()], file)
  }

  /** Copies a file. The copy is truncated if the file is missing or is deleted meanwhile. */
  async #copyFile(
    original: string,
    path: string,
    bytes: number,
    checked?: ManifestEntry,
  ): Promise<SegmentFile> {
    const { folder, job } = this.#parts
    const readSync = (target: Buffer, at: number): number => this.#read(original, target, at)
    const copy = folder.create()
    try {
      for await (const chunk of job.chunksOf({ readSync }, bytes)) copy.add(chunk)
      return await copy.keep((stored, copyPath) => ({
        path,
        ...stored,
        fault: checked && this.#faultOf(checked, copyPath),
      }))
    } finally {
      copy.close()
    }
  }

  /** Reads without leaving the file open, because a deleted file must not keep its space during a wait. */
  #read(path: string, target: Buffer, at: number): number {
    const held = this.#parts.held.get(path)
    if (held) return held.readSync(target, at)
    let file: File | undefined
    try {
      file = this.#parts.disk.openSync(path, 'read')
      return file.readSync(target, at)
    } catch (error) {
      if (errnoOf(error) !== 'ENOENT') throw error
      return 0
    } finally {
      file?.closeSync()
    }
  }

  /** Returns the damage in a copied segment, if any. Checks the copy, as rereading the original could differ. */
  #faultOf(entry: ManifestEntry, copyPath: string): string | undefined {
    const { disk, place } = this.#parts
    const segments = new OfflineSegments(disk, place, {
      entries: [entry],
      deletedTopics: deletedTopicsIn(disk, place.rootDir),
      pathOf: () => copyPath,
    })
    try {
      const [segment] = segments.all
      return segment ? segments.faultOf(segment) : 'it has lost all its messages'
    } finally {
      segments.close()
    }
  }
}

/**
 * Returns a segment's paths in a backup: its file (relative to a log folder) and its directory copy (relative to the
 * store). For a segment in the bucket, only the directory is saved.
 */
export function pathsOf({
  name,
  object,
}: ManifestEntry): [segment: string, directory: string] | [directory: string] {
  return object === undefined
    ? [`segments/${name}`, RUNS_FOLDER.pattern + name]
    : [secondDirectoryCopyPath('', name).slice(1)]
}
