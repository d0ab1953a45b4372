import { StoreChangedError } from '../../backup/live-log.ts'
import type { Bucket } from '../../base/bucket.ts'
import { groupedBy } from '../../base/lists.ts'
import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../base/work-slices.ts'
import type { Broker } from '../../broker/broker.ts'
import { recordsIn } from '../../protocol/message/record-scan.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import { AwaitsRepair } from '../../store/commit-log/log-damage.ts'
import { byDirectory, entryOf, type ManifestEntry, segmentOf } from '../../store/segments/manifest.ts'
import { isUndecided, partOf, type Run, type Segment } from '../../store/segments/run.ts'
import type { SegmentWriter } from '../../store/segments/segment-writer.ts'
import { ObjectFault, orFault, readDirectory } from '../format/manifest-log.ts'
import type { SegmentCopy, SnapshotBase } from '../format/tier-manifest.ts'
import { LocalTopicFilter, omitsUploadableTopic } from './local-topic-filter.ts'
import type { SegmentUploads } from './segment-uploads.ts'

interface StandIn {
  readonly files: readonly { readonly segment: Segment; readonly copy: SegmentCopy }[]
  readonly withheld: readonly string[]
}

/** Manages stand-ins: copies of segments without the messages of local-only topics, which snapshots use instead. */
export class StandIns {
  readonly #broker: Broker
  readonly #uploads: SegmentUploads
  readonly #byOriginal = new Map<Segment, StandIn>()
  #hasLoaded = false

  constructor(broker: Broker, uploads: SegmentUploads) {
    this.#broker = broker
    this.#uploads = uploads
  }

  get keys(): string[] {
    return [...this.#byOriginal.values()].flatMap(({ files }) => files.map(({ copy }) => copy.key))
  }

  /** The segments with local-only messages that have no filtered copy (stand-in) in the bucket yet. */
  get missing(): Segment[] {
    return this.#uploads.withheld.filter((segment) => !this.#byOriginal.has(segment))
  }

  /** Loads the filtered segment copies that the former owner uploaded, once. Reads only their tables of contents. */
  async loadUploaded(bucket: Bucket, base: SnapshotBase | undefined): Promise<void> {
    if (this.#hasLoaded || !base?.standIns) return
    const entries = new Map(base.segments?.segments.map((entry) => [entry.name, entry]))
    for (const original of this.missing) {
      const { names = [], withheld = [] } = base.standIns[original.name] ?? {}
      const files = []
      for (const name of names) {
        const [entry, copy] = [entries.get(name), base.copies[name]]
        const read = entry && copy && (await orFault(readDirectory(bucket, copy.key, entry)))
        if (read && !(read instanceof ObjectFault))
          files.push({ copy, segment: segmentOf(entry, read.directory, () => false) })
      }
      if (files.length > 0 && files.length === names.length)
        this.#byOriginal.set(original, { files, withheld })
    }
    this.#hasLoaded = true
  }

  /** Forgets the filtered segment copies (stand-ins) that no later snapshot can use. */
  prune(lost: Pick<ReadonlySet<string>, 'has'>): void {
    const { damage } = this.#broker.store.segments
    const needed = new Set(this.#byOriginal.size > 0 ? this.#uploads.withheld : [])
    for (const [segment, { files, withheld }] of this.#byOriginal) {
      const isOutdated =
        omitsUploadableTopic(this.#broker, withheld) &&
        !segment.runs.some((run) => damage.stateOf(run, run) === 'waiting')
      if (isOutdated || !needed.has(segment) || files.some(({ copy }) => lost.has(copy.key)))
        this.#byOriginal.delete(segment)
    }
  }

  /**
   * Returns the filtered copies for a snapshot by original segment name, limited to the runs that are still valid.
   * @throws StoreChangedError if a copy is missing
   */
  cut(): Map<string, { entry: ManifestEntry; copy: SegmentCopy; withheld: readonly string[] }[]> {
    const queueOf = ({ queueId, topic }: TopicQueue): string => `${topic}/${queueId}`
    const cutOf = (original: Segment) => {
      const standIn = this.#byOriginal.get(original)
      if (!standIn) throw new StoreChangedError('a segment has no stand-in yet')
      const valid = groupedBy(original.runs, queueOf)
      return standIn.files.flatMap(({ copy, segment }) => {
        const runs = segment.named.flatMap((run) =>
          (valid.get(queueOf(run)) ?? []).flatMap(({ end, from }) => partOf(run, from, end)),
        )
        const entry = entryOf(segment, runs.sort(byDirectory))
        return runs.length > 0 ? { entry, copy, withheld: standIn.withheld } : []
      })
    }
    return new Map(this.#uploads.withheld.map((segment) => [segment.name, cutOf(segment)]))
  }

  /** Writes and uploads a copy of a segment without local-only topics. Its file exists only during the upload. */
  async upload(original: Segment): Promise<void> {
    const { policies, store } = this.#broker
    const writer = store.segments.writer({ logEnd: original.logEnd, label: original.label })
    const withholding = new LocalTopicFilter(this.#broker, original.layout.firstPosition)
    try {
      for (const run of original.runs) {
        writer.beginRun(run, run.from, run.note)
        if (policies.of(run.topic).isLocal && !isUndecided(run)) withholding.topics.add(run.topic)
        else
          await this.#copyUploadableRecords(run, writer, withholding).catch((error) => {
            if (!(error instanceof AwaitsRepair)) throw error
            // List this damaged topic as incomplete in snapshots. After its repair, the filtered copy is made again.
            withholding.topics.add(run.topic)
          })
        writer.endRun(run, run.end)
      }
      const files = []
      for (const segment of await writer.finish())
        files.push({ segment, copy: await this.#uploads.uploadUntracked(segment) })
      this.#byOriginal.set(original, { files, withheld: [...withholding.topics] })
    } finally {
      await writer.abort()
    }
  }

  async #copyUploadableRecords(
    run: Run,
    writer: SegmentWriter,
    withholding: LocalTopicFilter,
  ): Promise<void> {
    const { clock, segments } = this.#broker.store
    const slices = new WorkSlices(clock)
    for await (const block of segments.reads.records(run)) {
      for (const record of recordsIn(block))
        if (!withholding.mustWithhold(record) && writer.add(record)) await writer.flush()
      if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
    }
  }
}

/** Converts the filtered segment copies to the form in which a snapshot saves them. */
export function savedStandInsOf(cut: ReturnType<StandIns['cut']>): SnapshotBase['standIns'] {
  const saved = [...cut].map(([name, files]) => [
    name,
    { names: files.map(({ entry }) => entry.name), withheld: files[0]?.withheld ?? [] },
  ])
  return saved.length > 0 ? Object.fromEntries(saved) : undefined
}
