import type { Disk } from '../../base/host.ts'
import { mapConcurrently } from '../../base/map-concurrently.ts'
import type { RetentionSnapshot } from '../../store/retention/retention-rules.ts'
import type { Segment } from '../../store/segments/run.ts'
import type { Segments } from '../../store/segments/segments.ts'
import type { SegmentCopy } from '../format/tier-manifest.ts'
import { type ObjectWriter, PARALLEL_UPLOADS } from './object-writer.ts'
import { OpenFiles } from './open-files.ts'
import type { FilePart } from './part-reader.ts'

interface SegmentUploadsParts {
  readonly disk: Disk
  readonly segments: Segments
  readonly writer: ObjectWriter
  readonly rules: () => Pick<RetentionSnapshot, 'mayHaveLocal'>
}

/** Uploads local segments, and tracks their copies in the bucket until they become part of the history. */
export class SegmentUploads {
  readonly copies = new Map<Segment, SegmentCopy>()
  readonly #parts: SegmentUploadsParts
  /** Segments whose upload was tried before. They are checked for damage before the next attempt. */
  readonly #attemptedSegments = new WeakSet<Segment>()

  /** @param known the copies that an earlier owner uploaded, by segment name */
  constructor(parts: SegmentUploadsParts, known: Readonly<Record<string, SegmentCopy>>) {
    this.#parts = parts
    for (const segment of parts.segments.all) {
      const copy = known[segment.name]
      if (copy) this.copies.set(segment, copy)
    }
  }

  /** The segments that may be uploaded but have not been yet, oldest first. */
  get missing(): Segment[] {
    return this.uploadableOf(this.#uncopied).sort((one, other) => one.logEnd - other.logEnd)
  }

  /** The segments that must not be uploaded, because they may have messages of local-only topics. */
  get withheld(): Segment[] {
    const missing = new Set(this.missing)
    return this.#uncopied.filter((segment) => !missing.has(segment))
  }

  get #uncopied(): Segment[] {
    return this.#parts.segments.all.filter((each) => each.object === undefined && !this.copies.has(each))
  }

  /** Returns the segments that may be uploaded: without local-only topics, or rewritten from uploaded segments. */
  uploadableOf(segments: readonly Segment[]): Segment[] {
    const rules = segments.length > 0 ? this.#parts.rules() : undefined
    return segments.filter((segment) => segment.isSuccessor || !rules?.mayHaveLocal(segment))
  }

  /** Uploads a temporary segment that the store will not commit, and does not track its copy. */
  async uploadUntracked(segment: Segment): Promise<SegmentCopy> {
    await this.upload([segment])
    const copy = this.copies.get(segment) as SegmentCopy
    this.copies.delete(segment)
    return copy
  }

  upload(segments: readonly Segment[]): Promise<void> {
    return OpenFiles.withOpenFiles(this.#parts.disk, (files) => this.prepare(segments, files)())
  }

  /** Opens the segments' files, and returns a function that uploads them. */
  prepare(segments: readonly Segment[], files: OpenFiles): () => Promise<void> {
    const { remote } = this.#parts.segments
    const opened = segments.map((segment) => ({
      segment,
      part: files.partOf(remote.pathOf(segment), 0, segment.bytes),
    }))
    return async () =>
      void (await mapConcurrently(opened, PARALLEL_UPLOADS, ({ part, segment }) =>
        this.#upload(segment, part),
      ))
  }

  /** Forgets the copies that no later manifest needs, and damaged copies of segments that are intact again. */
  prune(): void {
    const { disk, segments } = this.#parts
    const all = new Set(segments.all)
    for (const [segment, { isIntact, key }] of this.copies) {
      // Also check for the file, because the store does not list a segment that is not committed yet.
      const isGone = !all.has(segment) && !disk.statSync(segments.remote.pathOf(segment))
      if (isGone || segment.object === key || (!isIntact && segments.damage.isIntact(segment)))
        this.copies.delete(segment)
    }
  }

  async #upload(segment: Segment, part: FilePart): Promise<void> {
    const { segments, writer } = this.#parts
    // Use the checksum from when the segment was written, so that a file damaged since cannot reach all replicas.
    if (segment.writtenCrc !== undefined && !this.#attemptedSegments.has(segment)) {
      this.#attemptedSegments.add(segment)
      this.copies.set(segment, {
        ...(await writer.writePartsWithCrc('segment', [part], segment.writtenCrc)),
        isIntact: true,
      })
      return
    }
    for await (const _bytes of segments.reads.check(segment));
    const isIntact = segments.damage.isIntact(segment)
    this.copies.set(segment, { ...(await writer.parts('segment', [part])), isIntact })
  }
}
