import type { Disk } from '../../base/host.ts'
import { sideBySide } from '../../base/side-by-side.ts'
import type { KeepRules } from '../../store/retention/keeper.ts'
import type { Segment } from '../../store/segments/run.ts'
import type { Segments } from '../../store/segments/segments.ts'
import type { SegmentCopy } from '../format/tier-manifest.ts'
import { type FilePart, type ObjectWriter, STREAMS } from './object-writer.ts'
import { OpenFiles } from './open-files.ts'

interface Parts {
  readonly disk: Disk
  readonly segments: Segments
  readonly writer: ObjectWriter
  readonly rules: () => Pick<KeepRules, 'mayHaveLocal'>
}

/** The copies of local segments in the bucket, until they are history. */
export class SegmentUploads {
  readonly copies = new Map<Segment, SegmentCopy>()
  readonly #parts: Parts
  /** A second attempt looks for damage, which may have ended the first. */
  readonly #tried = new WeakSet<Segment>()

  /** @param known those of an earlier owner, by name */
  constructor(parts: Parts, known: Readonly<Record<string, SegmentCopy>>) {
    this.#parts = parts
    for (const segment of parts.segments.all) {
      const copy = known[segment.name]
      if (copy) this.copies.set(segment, copy)
    }
  }

  /** The segments of the store that the bucket lacks and may get, oldest first. */
  get missing(): Segment[] {
    return this.allowedOf(this.#uncopied).sort((one, other) => one.logEnd - other.logEnd)
  }

  /** The others that it lacks. See `StandIns`. */
  get withheld(): Segment[] {
    const missing = new Set(this.missing)
    return this.#uncopied.filter((segment) => !missing.has(segment))
  }

  get #uncopied(): Segment[] {
    return this.#parts.segments.all.filter((each) => each.object === undefined && !this.copies.has(each))
  }

  /** The bucket has had the records of a successor before. */
  allowedOf(segments: readonly Segment[]): Segment[] {
    const rules = segments.length > 0 ? this.#parts.rules() : undefined
    return segments.filter((segment) => segment.isSuccessor || !rules?.mayHaveLocal(segment))
  }

  /** Uploads a segment that the store will not commit. */
  async uploadOnce(segment: Segment): Promise<SegmentCopy> {
    await this.upload([segment])
    const copy = this.copies.get(segment) as SegmentCopy
    this.copies.delete(segment)
    return copy
  }

  upload(segments: readonly Segment[]): Promise<void> {
    return OpenFiles.during(this.#parts.disk, (files) => this.prepare(segments, files)())
  }

  /** Opens segments. @returns their upload */
  prepare(segments: readonly Segment[], files: OpenFiles): () => Promise<void> {
    const { remote } = this.#parts.segments
    const opened = segments.map((segment) => ({
      segment,
      part: files.partOf(remote.pathOf(segment), 0, segment.bytes),
    }))
    return async () =>
      void (await sideBySide(opened, STREAMS, ({ part, segment }) => this.#upload(segment, part)))
  }

  /** Forgets the copies that no later manifest needs, and those of damage that has passed. */
  prune(): void {
    const { disk, segments } = this.#parts
    const all = new Set(segments.all)
    for (const [segment, { isIntact, key }] of this.copies) {
      // one that is not committed yet has its file
      const isGone = !all.has(segment) && !disk.statSync(segments.remote.pathOf(segment))
      if (isGone || segment.object === key || (!isIntact && segments.damage.isIntact(segment)))
        this.copies.delete(segment)
    }
  }

  async #upload(segment: Segment, part: FilePart): Promise<void> {
    const { segments, writer } = this.#parts
    // all replicas replace their own segments with this one, so it must be as it was written
    if (segment.writtenCrc !== undefined && !this.#tried.has(segment)) {
      this.#tried.add(segment)
      this.copies.set(segment, {
        ...(await writer.summed('segment', [part], segment.writtenCrc)),
        isIntact: true,
      })
      return
    }
    for await (const _bytes of segments.reads.check(segment));
    const isIntact = segments.damage.isIntact(segment)
    this.copies.set(segment, { ...(await writer.parts('segment', [part])), isIntact })
  }
}
