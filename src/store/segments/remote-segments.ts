import { MqError, messageOf } from '../../base/errors.ts'
import type { File, Logger, Random } from '../../base/host.ts'
import { mapConcurrently } from '../../base/map-concurrently.ts'
import { writeFully } from './file-writes.ts'
import { entryOf, type ManifestEntry, segmentOf } from './manifest.ts'
import type { ObjectReader } from './remote-pieces.ts'
import type { Segment } from './run.ts'
import type { RunTable } from './run-table.ts'
import type { SegmentDamage } from './segment-damage.ts'
import type { SegmentDirectory } from './segment-directory.ts'
import type { SegmentFolder } from './segment-folder.ts'

const CHUNK_BYTES = 4 * 1024 * 1024
const CONCURRENT_DOWNLOADS = 4

interface Parts {
  readonly random: Random
  readonly log: Logger
  readonly table: RunTable
  readonly folder: SegmentFolder
  readonly damage: SegmentDamage
  /** Called before a file is created. */
  readonly prepare: () => void
}

/** The local files of segments that go to the bucket, or come from it. Methods throw the disk's errors. */
export class RemoteSegments {
  readonly #parts: Parts

  constructor(parts: Parts) {
    this.#parts = parts
  }

  pathOf({ name }: Segment): string {
    return this.#parts.folder.pathOf(name)
  }

  /** Saves a bucket segment's table of contents locally, and returns the segment. Call `sync` before committing it. */
  async importSegment(
    entry: ManifestEntry,
    { directory, sealed }: { directory: SegmentDirectory; sealed: Buffer },
  ): Promise<Segment> {
    const { folder, prepare, table } = this.#parts
    prepare()
    await folder.saveRemoteDirectory(entry.name, sealed)
    const segment = segmentOf(entry, directory, table.isDeleted)
    segment.isRemote = folder.isRemote(entry)
    return segment
  }

  sync(): Promise<void> {
    return this.#parts.folder.syncNames()
  }

  /**
   * Does the writes of `backUpDirectory` ahead, without blocking the event loop. Call it before the segments get their
   * object keys: until then, no eviction can rely on a copy that is not durable yet. Only logs errors.
   */
  async prepareDirectories(segments: readonly Segment[]): Promise<void> {
    const { folder } = this.#parts
    try {
      for (const segment of segments)
        if (segment.named.length > 0) await folder.saveSecondDirectory(entryOf(segment))
      await folder.syncNames()
    } catch (error) {
      this.#logFailedCopy(error)
    }
  }

  /** Writes a second local copy of a segment's table of contents. Ignores errors; the scrubber retries later. */
  backUpDirectory(segment: Segment): void {
    try {
      if (segment.named.length > 0) this.#parts.folder.copyDirectory(entryOf(segment))
    } catch (error) {
      this.#logFailedCopy(error)
    }
  }

  #logFailedCopy(error: unknown): void {
    this.#parts.log.warn(
      { error: messageOf(error) },
      'could not copy the directory of a segment; retrying later',
    )
  }

  /** Deletes a damaged local segment file if the bucket has the segment, so that reads use the bucket instead. */
  dropDamaged(segment: Segment): void {
    const { log } = this.#parts
    if (segment.object === undefined || segment.isRemote || segment.named.length === 0) return
    log.warn({ path: this.pathOf(segment) }, 'a segment is damaged or missing; reading it from the bucket')
    this.evict(segment).catch((error) =>
      log.warn({ error: messageOf(error) }, 'could not delete a damaged segment'),
    )
  }

  /** Downloads a remote segment for a job that reads all of it. The content is verified later, by each read. */
  async download(segment: Segment, reader: ObjectReader): Promise<void> {
    const { bytes, logEnd, name, object = '' } = segment
    await this.withTemporaryFile(logEnd, async (draft) => {
      const places = Array.from({ length: Math.ceil(bytes / CHUNK_BYTES) }, (_, index) => index * CHUNK_BYTES)
      await mapConcurrently(places, CONCURRENT_DOWNLOADS, async (at) => {
        const chunk = await reader.read(object, { at, bytes: Math.min(CHUNK_BYTES, bytes - at) })
        if (!chunk) throw new MqError('busy', `${object} in the bucket is missing; see ternmq doctor`)
        await writeFully(draft.file, chunk, at)
      })
      this.#parts.folder.rename(draft.name, name)
    })
    segment.isRemote = false
  }

  /** Runs `use` with a temporary segment file, then deletes the file. If that fails, the next start deletes it. */
  async withTemporaryFile<Result>(
    logEnd: number,
    use: (draft: { name: string; file: File }) => Promise<Result>,
  ): Promise<Result> {
    const { folder, prepare, random } = this.#parts
    prepare()
    const draft = folder.create(logEnd, random)
    try {
      return await use(draft)
    } finally {
      await folder.discard([draft.name], draft.file)
    }
  }

  /** Deletes the local file of a segment that was uploaded to the bucket. */
  async evict(segment: Segment): Promise<void> {
    const { damage, folder } = this.#parts
    this.backUpDirectory(segment)
    segment.isRemote = true
    damage.forget(segment)
    await folder.evict(segment.name)
  }
}
