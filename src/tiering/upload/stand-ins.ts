import { StoreMoved } from '../../backup/live-log.ts'
import type { Bucket } from '../../base/bucket.ts'
import { groupedBy } from '../../base/lists.ts'
import { STEPS_PER_READING, WorkSlices } from '../../base/work-slices.ts'
import type { Broker } from '../../broker/broker.ts'
import { recordsIn } from '../../protocol/message/record-scan.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import { AwaitsRepair } from '../../store/commit-log/log-damage.ts'
import { byDirectory, entryOf, type ManifestEntry, segmentOf } from '../../store/segments/manifest.ts'
import { isUndecided, partOf, type Run, type Segment } from '../../store/segments/run.ts'
import type { SegmentWriter } from '../../store/segments/segment-writer.ts'
import { ObjectFault, orFault, readDirectory } from '../format/manifest-log.ts'
import type { SegmentCopy, SnapshotBase } from '../format/tier-manifest.ts'
import type { SegmentUploads } from './segment-uploads.ts'
import { lacksUploadable, Withholding } from './withholding.ts'

interface StandIn {
  readonly files: readonly { readonly segment: Segment; readonly copy: SegmentCopy }[]
  readonly withheld: readonly string[]
}

/** Snapshots have these in place of the segments that can have messages of local topics: the same runs without them. */
export class StandIns {
  readonly #broker: Broker
  readonly #uploads: SegmentUploads
  readonly #known = new Map<Segment, StandIn>()
  #hasRecalled = false

  constructor(broker: Broker, uploads: SegmentUploads) {
    this.#broker = broker
    this.#uploads = uploads
  }

  get keys(): string[] {
    return [...this.#known.values()].flatMap(({ files }) => files.map(({ copy }) => copy.key))
  }

  /** The segments that need one, and lack it. */
  get missing(): Segment[] {
    return this.#uploads.withheld.filter((segment) => !this.#known.has(segment))
  }

  /** Takes over those of the former owner, once. It reads only their directories. */
  async recall(bucket: Bucket, base: SnapshotBase | undefined): Promise<void> {
    if (this.#hasRecalled || !base?.standIns) return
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
      if (files.length > 0 && files.length === names.length) this.#known.set(original, { files, withheld })
    }
    this.#hasRecalled = true
  }

  /** Forgets those that no later snapshot can use. */
  prune(lost: Pick<ReadonlySet<string>, 'has'>): void {
    const { damage } = this.#broker.store.segments
    const needed = new Set(this.#known.size > 0 ? this.#uploads.withheld : [])
    for (const [segment, { files, withheld }] of this.#known) {
      const isOutdated =
        lacksUploadable(this.#broker, withheld) &&
        !segment.runs.some((run) => damage.stateOf(run, run) === 'waiting')
      if (isOutdated || !needed.has(segment) || files.some(({ copy }) => lost.has(copy.key)))
        this.#known.delete(segment)
    }
  }

  /**
   * Returns the stand-ins by the names of their segments, with the runs that these have now.
   * @throws StoreMoved if one is missing
   */
  cut(): Map<string, { entry: ManifestEntry; copy: SegmentCopy; withheld: readonly string[] }[]> {
    const queueOf = ({ queueId, topic }: TopicQueue): string => `${topic}/${queueId}`
    const cutOf = (original: Segment) => {
      const standIn = this.#known.get(original)
      if (!standIn) throw new StoreMoved('a segment has no stand-in yet')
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

  /** Its file is on the disk only during the upload. */
  async upload(original: Segment): Promise<void> {
    const { policies, store } = this.#broker
    const writer = store.segments.writer({ logEnd: original.logEnd, label: original.label })
    const withholding = new Withholding(this.#broker, original.layout.firstPosition)
    try {
      for (const run of original.runs) {
        writer.beginRun(run, run.from, run.note)
        if (policies.of(run.topic).isLocal && !isUndecided(run)) withholding.topics.add(run.topic)
        else
          await this.#copy(run, writer, withholding).catch((error) => {
            if (!(error instanceof AwaitsRepair)) throw error
            // the snapshots name this topic as incomplete, and `prune` ends that after the repair
            withholding.topics.add(run.topic)
          })
        writer.endRun(run, run.end)
      }
      const files = []
      for (const segment of await writer.finish())
        files.push({ segment, copy: await this.#uploads.uploadOnce(segment) })
      this.#known.set(original, { files, withheld: [...withholding.topics] })
    } finally {
      await writer.abort()
    }
  }

  async #copy(run: Run, writer: SegmentWriter, withholding: Withholding): Promise<void> {
    const { clock, segments } = this.#broker.store
    const slices = new WorkSlices(clock)
    for await (const block of segments.reads.records(run)) {
      for (const record of recordsIn(block))
        if (!withholding.covers(record) && writer.add(record)) await writer.flush()
      if (slices.isDue(STEPS_PER_READING)) await slices.pause()
    }
  }
}

/** Returns `SnapshotBase.standIns` for a cut. */
export function savedOf(cut: ReturnType<StandIns['cut']>): SnapshotBase['standIns'] {
  const saved = [...cut].map(([name, files]) => [
    name,
    { names: files.map(({ entry }) => entry.name), withheld: files[0]?.withheld ?? [] },
  ])
  return saved.length > 0 ? Object.fromEntries(saved) : undefined
}
