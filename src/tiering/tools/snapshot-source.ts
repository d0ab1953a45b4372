import type { Job } from '../../backup/job.ts'
import { isBelow } from '../../backup/manifest.ts'
import { DOWNLOADS } from '../../backup/object-chunks.ts'
import { presenceOf, type SourceFile, type SourceStore, type Take } from '../../backup/restore-source.ts'
import { pathsOf } from '../../backup/segment-copies.ts'
import type { Bucket } from '../../base/bucket.ts'
import { MqError } from '../../base/errors.ts'
import { STATE_DIRS } from '../../base/file-catalogue.ts'
import { sideBySide } from '../../base/side-by-side.ts'
import type { ManifestEntry } from '../../store/segments/manifest.ts'
import { isSegmentName } from '../../store/segments/segment-files.ts'
import { ObjectFault, orFault, readDirectory, readDocument } from '../format/manifest-log.ts'
import type {
  HistoryEntry,
  Published,
  Snapshot,
  SnapshotBase,
  TierManifest,
} from '../format/tier-manifest.ts'
import { fileContent, type Objects, objectContent, pieceContent } from './object-contents.ts'
import { sizesIn } from './survey.ts'

/** The snapshot of a manifest as the source of a restore. */
export class SnapshotSource {
  readonly snapshot: Snapshot
  /** Objects whose directory could not be read. */
  readonly lost = new Set<string>()
  readonly #objects: Objects
  readonly #base: SnapshotBase
  readonly #history: readonly HistoryEntry[]
  #orphans: Promise<string[]> | undefined

  private constructor(
    objects: Objects,
    snapshot: Snapshot,
    base: SnapshotBase,
    history: readonly HistoryEntry[],
  ) {
    this.snapshot = snapshot
    this.#objects = objects
    this.#base = base
    this.#history = history
  }

  /** @throws MqError notFound, storeUnreadable; BucketError */
  static async read(bucket: Bucket, job: Job, { history, manifest }: Published): Promise<SnapshotSource> {
    const snapshot = snapshotOf(bucket, manifest)
    const base = await readDocument<SnapshotBase>(bucket, snapshot.base)
    const isSafe =
      snapshot.files.every(
        (file) => isBelow(file) && STATE_DIRS.some((dir) => file.path.startsWith(`${dir}/`)),
      ) && [...history, ...(base.segments?.segments ?? [])].every(({ name }) => isSegmentName(name))
    if (!isSafe)
      throw new MqError('storeUnreadable', `the snapshot in ${bucket.url} names files outside of a store`)
    return new SnapshotSource({ bucket, job, sizes: await sizesIn(bucket) }, snapshot, base, history)
  }

  /** @param dir see `SavedStore.dir` */
  storeAt(dir: string): SourceStore {
    const { files, log } = this.snapshot
    const { deletedTopics, queueStarts, segments: list } = this.#base
    const current = new Set(this.#history.map(({ object }) => object))
    // the first start adopts what has replaced the others
    const segments = (list?.segments ?? []).filter(
      ({ object }) => object === undefined || current.has(object) || this.#objects.sizes.has(object),
    )
    return {
      dir,
      files: files.map((file) => fileContent(this.#objects, file)),
      log: {
        ...log,
        deletedTopics,
        queueStarts,
        pieces: log.pieces.map((piece) => pieceContent(this.#objects, piece)),
      },
      segments: list && { list: { ...list, segments }, files: segments.map((entry) => this.#fileOf(entry)) },
    }
  }

  /** The directories that the first start needs, because the history is newer than the snapshot. */
  get newer(): SourceFile[] {
    const names = new Set(this.#base.segments?.segments.map(({ name }) => name))
    return this.#history.filter(({ name }) => !names.has(name)).map((entry) => this.#fileOf(entry))
  }

  /** The segments that nothing readable names. Only a volume knows its members, so this can include replaced ones. */
  async #findOrphans(): Promise<string[]> {
    const { bucket, sizes } = this.#objects
    const named = await sideBySide(this.#history, DOWNLOADS, async (entry) => {
      if (!entry.object.includes('-volume-')) return [entry.object]
      const read = await orFault(readDirectory(bucket, entry.object, entry))
      return read instanceof ObjectFault ? [] : (read.directory.members ?? []).map(({ object }) => object)
    })
    const kept = new Set([...named.flat(), ...Object.values(this.#base.copies).map(({ key }) => key)])
    return [...sizes.keys()].filter((key) => key.includes('-segment-') && !kept.has(key))
  }

  #fileOf(entry: ManifestEntry): SourceFile {
    const { bucket, job, sizes } = this.#objects
    const { bytes, directoryBytes, name, object } = entry
    const [path] = pathsOf(entry)
    if (object === undefined) {
      const copy = this.#base.copies[name]
      if (copy) return { path, ...objectContent(this.#objects, copy, `segment ${name}`) }
      return {
        path,
        bytes,
        presence: 'missing',
        read: async () => `${bucket.url} has no copy of the segment ${name}`,
      }
    }
    const read = async (take?: Take): Promise<string | undefined> => {
      const found = await orFault(readDirectory(bucket, object, entry))
      await job.advance(directoryBytes)
      if (!(found instanceof ObjectFault)) return void take?.(found.sealed, 0)
      this.lost.add(object)
      if (!object.includes('-volume-')) return found.finding
      this.#orphans ??= this.#findOrphans()
      return `${found.finding}. Without this index, a restore gives up these segments although they are in the bucket, and its broker deletes them: ${(await this.#orphans).join(', ') || 'none'}`
    }
    return { path, bytes: directoryBytes, presence: presenceOf(sizes.get(object), bytes), read }
  }
}

/** @throws MqError notFound */
export function snapshotOf(bucket: Bucket, manifest: TierManifest | undefined): Snapshot {
  if (manifest?.snapshot) return manifest.snapshot
  throw new MqError(
    'notFound',
    `${bucket.url} has no snapshot to restore. Its broker must run until its first upload is complete`,
  )
}

export function isRemoteEntry(entry: ManifestEntry): entry is HistoryEntry {
  return entry.object !== undefined
}
