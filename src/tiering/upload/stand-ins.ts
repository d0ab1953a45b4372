import { StoreMoved } from '../../backup/live-log.ts'
import { groupedBy } from '../../base/lists.ts'
import { STEPS_PER_READING, WorkSlices } from '../../base/work-slices.ts'
import type { Broker } from '../../broker/broker.ts'
import { recordsIn } from '../../protocol/message/record-scan.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import { byDirectory, entryOf, type ManifestEntry } from '../../store/segments/manifest.ts'
import { isUndecided, partOf, type Run, type Segment } from '../../store/segments/run.ts'
import type { SegmentWriter } from '../../store/segments/segment-writer.ts'
import type { SegmentCopy } from '../format/tier-manifest.ts'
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

  /** Forgets those that no later snapshot can use. */
  prune(lost: Pick<ReadonlySet<string>, 'has'>): void {
    const needed = new Set(this.#known.size > 0 ? this.#uploads.withheld : [])
    for (const [segment, { files, withheld }] of this.#known) {
      const isOutdated = lacksUploadable(this.#broker, withheld, segment.layout.firstPosition)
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
    const savedOf = (original: Segment) => {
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
    return new Map(this.#uploads.withheld.map((segment) => [segment.name, savedOf(segment)]))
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
        else await this.#copy(run, writer, withholding)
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
