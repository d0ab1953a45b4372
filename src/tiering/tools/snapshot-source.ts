import type { AcceptedDamage } from '../../backup/accepted-damage.ts'
import type { Job } from '../../backup/job.ts'
import { isSafeRelativePath } from '../../backup/manifest.ts'
import { DOWNLOADS } from '../../backup/object-chunks.ts'
import {
  type ChunkConsumer,
  presenceOf,
  type SourceFile,
  type SourceStore,
} from '../../backup/restore-source.ts'
import { pathsOf } from '../../backup/segment-copies.ts'
import type { Bucket } from '../../base/bucket.ts'
import { MqError } from '../../base/errors.ts'
import { STATE_DIRS } from '../../base/file-catalogue.ts'
import { mapConcurrently } from '../../base/map-concurrently.ts'
import { firstFew } from '../../base/written/first-few.ts'
import { EMPTY_MANIFEST, type ManifestEntry } from '../../store/segments/manifest.ts'
import { isSegmentName, logEndOf } from '../../store/segments/segment-files.ts'
import { ObjectFault, orFault, readDirectory } from '../format/manifest-log.ts'
import { readBase } from '../format/spares.ts'
import type {
  HistoryEntry,
  LoadedManifest,
  Snapshot,
  SnapshotBase,
  TierManifest,
} from '../format/tier-manifest.ts'
import { volumeFromSpare, withoutLostVolumes } from '../history/unfold.ts'
import { rangeText } from './layout-faults.ts'
import { type BucketObjects, fileContent, objectContent, pieceContent } from './object-contents.ts'
import { objectSizesIn } from './survey.ts'

/** The snapshot of a manifest as the source of a restore. */
export class SnapshotSource {
  readonly snapshot: Snapshot
  /** Keys of the segment objects whose table of contents could not be read. */
  readonly lost = new Set<string>()
  readonly #objects: BucketObjects
  readonly #base: SnapshotBase
  readonly #history: readonly HistoryEntry[]
  #orphans: Promise<string[]> | undefined

  private constructor(
    objects: BucketObjects,
    snapshot: Snapshot,
    base: SnapshotBase,
    history: readonly HistoryEntry[],
  ) {
    this.snapshot = snapshot
    this.#objects = objects
    this.#base = base
    this.#history = history
  }

  /** Reads a manifest's snapshot from the bucket. @throws MqError notFound, storeUnreadable; BucketError */
  static async read(
    bucket: Bucket,
    job: Job,
    { history, manifest }: LoadedManifest,
    damage: AcceptedDamage,
  ): Promise<SnapshotSource> {
    const snapshot = snapshotOf(bucket, manifest)
    const base = await usableBase(bucket, snapshot, history, damage)
    const isSafe =
      snapshot.files.every(
        (file) => isSafeRelativePath(file) && STATE_DIRS.some((dir) => file.path.startsWith(`${dir}/`)),
      ) && [...history, ...(base.segments?.segments ?? [])].every(({ name }) => isSegmentName(name))
    if (!isSafe)
      throw new MqError('storeUnreadable', `the snapshot in ${bucket.url} names files outside of a store`)
    return new SnapshotSource({ bucket, job, sizes: await objectSizesIn(bucket) }, snapshot, base, history)
  }

  /** Returns the snapshot as a store to restore into `dir`, a folder below `storePathRootDir`. */
  storeAt(dir: string): SourceStore {
    const { files, log } = this.snapshot
    const { deletedTopics, queueStarts, segments: list } = this.#base
    const current = new Set(this.#history.map(({ object }) => object))
    // Skip segments that are gone from the bucket: the broker adopts their replacements at its first start.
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

  /** The tables of contents of bucket segments newer than the snapshot. The restored broker needs them to start. */
  get newerDirectories(): SourceFile[] {
    const names = new Set(this.#base.segments?.segments.map(({ name }) => name))
    return this.#history.filter(({ name }) => !names.has(name)).map((entry) => this.#fileOf(entry))
  }

  /** Finds the segment objects that no readable manifest or volume lists. Some of them may be obsolete. */
  async #findOrphans(): Promise<string[]> {
    const { bucket, sizes } = this.#objects
    const named = await mapConcurrently(this.#history, DOWNLOADS, async (entry) => {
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
    const read = async (take?: ChunkConsumer): Promise<string | undefined> => {
      const found = await orFault(readDirectory(bucket, object, entry))
      await job.advance(directoryBytes)
      if (!(found instanceof ObjectFault)) return void take?.(found.sealed, 0)
      this.lost.add(object)
      if (!object.includes('-volume-')) return found.finding
      const rest = await volumeFromSpare(bucket, entry)
      if (rest)
        return `${found.finding}, and its segments with these messages are lost: ${firstFew(rest.runs.map(rangeText)).join(', ')}`
      this.#orphans ??= this.#findOrphans()
      return `${found.finding}. Without this index and its spare, a restore gives up these segments although they are in the bucket, and its broker deletes them: ${(await this.#orphans).join(', ') || 'none'}`
    }
    return { path, bytes: directoryBytes, presence: presenceOf(sizes.get(object), bytes), read }
  }
}

/** Reads a snapshot's segment list. If both copies are lost, builds a substitute from the history segments. */
async function usableBase(
  bucket: Bucket,
  snapshot: Snapshot,
  history: readonly HistoryEntry[],
  damage: AcceptedDamage,
): Promise<SnapshotBase> {
  const base = await orFault(readBase(bucket, snapshot))
  if (!(base instanceof ObjectFault)) {
    const list = base.segments
    return {
      ...base,
      segments: list && { ...list, segments: await withoutLostVolumes(bucket, list.segments) },
    }
  }
  damage.add(
    `${base.finding}, and has no spare. Without this list, a restore has only the history and the log: it lacks the older records of compacted and system topics, empty queues begin at 0, and messages that were deleted recently can return`,
  )
  const logStart = snapshot.log.files[0]?.start ?? snapshot.log.end
  const segments = history.filter(({ name }) => logEndOf(name) <= logStart)
  return {
    deletedTopics: [],
    queueStarts: [],
    copies: {},
    segments: segments.length > 0 ? { ...EMPTY_MANIFEST, segments } : undefined,
  }
}

/** Returns a manifest's snapshot. @throws MqError notFound if there is none */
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
