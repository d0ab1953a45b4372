import { messageOf } from '../../base/errors.ts'
import type { Logger } from '../../base/host.ts'
import { entryOf, type ManifestEntry, segmentOf } from './manifest.ts'
import type { Segment } from './run.ts'
import type { RunTable } from './run-table.ts'
import type { SegmentDamage } from './segment-damage.ts'
import type { Directory } from './segment-directory.ts'
import type { SegmentFolder } from './segment-folder.ts'

interface Parts {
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

  /** Returns a segment of the bucket, for a commit after `sync`. */
  async take(
    entry: ManifestEntry,
    { directory, sealed }: { directory: Directory; sealed: Buffer },
  ): Promise<Segment> {
    const { folder, prepare, table } = this.#parts
    prepare()
    await folder.saveRemoteDirectory(entry.name, sealed)
    const segment = segmentOf(entry, directory, table.isDeleted)
    segment.isRemote = true
    return segment
  }

  sync(): Promise<void> {
    return this.#parts.folder.syncNames()
  }

  /** Writes the second copy of a directory. A full disk must still be able to evict, so a failure is left to the scrubber. */
  protect(segment: Segment): void {
    try {
      if (segment.named.length > 0) this.#parts.folder.copyDirectory(entryOf(segment))
    } catch (error) {
      this.#parts.log.warn(
        { error: messageOf(error) },
        'could not copy the directory of a segment; retrying later',
      )
    }
  }

  /** Deletes the file of a segment that has an `object`. */
  async evict(segment: Segment): Promise<void> {
    const { damage, folder } = this.#parts
    this.protect(segment)
    segment.isRemote = true
    damage.forget(segment)
    await folder.evict(segment.name)
  }
}
