import { firstIndex } from '../../base/first-index.ts'
import { PropertyScan } from '../../protocol/message/property-scan.ts'
import { RecordScan } from '../../protocol/message/record-scan.ts'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import { type EntryFields, entryFor, type QueueEntry } from '../consume-queue/queue-entry.ts'
import type { SealedEntries } from '../consume-queue/sealed-entries.ts'
import type { TagsCode } from '../consume-queue/tags-code.ts'
import { runIndexFrom } from '../segments/run.ts'
import type { SegmentReads } from '../segments/segment-reads.ts'
import type { SealedBlock } from '../segments/segment-search.ts'
import type { Segments } from '../segments/segments.ts'

/** Shows the runs of a queue as its older part. Reads throw `AwaitsRepair` and the disk's errors. */
export class SealedRecords implements SealedEntries<ConsumeQueue> {
  readonly reads: SegmentReads
  readonly #segments: Segments
  readonly #tagsCode: TagsCode
  readonly #record = new RecordScan()
  readonly #properties = new PropertyScan()

  constructor(segments: Segments, tagsCode: TagsCode) {
    this.reads = segments.reads
    this.#segments = segments
    this.#tagsCode = tagsCode
  }

  startOf(queue: ConsumeQueue): number {
    return this.#segments.startOf(queue, queue.logStart)
  }

  endOf(queue: ConsumeQueue): number {
    if (!this.#segments.knows(queue)) return 0
    const end = Math.max(this.#segments.sealedEnd(queue), this.startOf(queue), queue.logStart)
    return Math.min(end, queue.maxOffset)
  }

  entrySync(queue: ConsumeQueue, queueOffset: number): QueueEntry | undefined {
    return this.#firstEntry(this.reads.blockSync(queue, queueOffset, queueOffset + 1))
  }

  async entry(queue: ConsumeQueue, queueOffset: number): Promise<QueueEntry | undefined> {
    return this.#firstEntry(await this.reads.block(queue, queueOffset, queueOffset + 1))
  }

  /** The entry of the next record in a segment or in the log, which may follow a gap. */
  entryFrom(queue: ConsumeQueue, queueOffset: number): QueueEntry | undefined {
    const end = this.endOf(queue)
    const entry = queueOffset < end ? this.#firstEntry(this.reads.blockSync(queue, queueOffset)) : undefined
    return entry ?? queue.logEntry(Math.max(queueOffset, end))
  }

  roughEntry(queue: ConsumeQueue, queueOffset: number): EntryFields | undefined {
    const block = this.reads.blockInMemory(queue, queueOffset, queue.maxOffset)
    if (block) return this.#firstEntry(block)
    const runs = this.#segments.runsOf(queue)
    const run = runs[runIndexFrom(runs, queueOffset)]
    if (!run) return undefined
    const bytes = Math.ceil(run.bytes / Math.max(run.endBlock - run.firstBlock, 1))
    return { physicalOffset: run.firstPosition, bytes, tagsCode: 0 }
  }

  firstWhere(queue: ConsumeQueue, fulfils: (entry: QueueEntry) => boolean): number {
    const isReached = (entry: QueueEntry | undefined): boolean => entry === undefined || fulfils(entry)
    const end = Math.max(this.endOf(queue), queue.logStart)
    const inLog = firstIndex(end, queue.maxOffset, (offset) => isReached(queue.logEntry(offset)))
    if (inLog > end) return inLog
    const first = firstIndex(this.startOf(queue), end, (offset) => isReached(this.entryFrom(queue, offset)))
    return first < end ? Math.max(this.entryFrom(queue, first)?.queueOffset ?? end, first) : end
  }

  /** The stored record that covers an offset. */
  recordOf(queue: ConsumeQueue, queueOffset: number): Buffer | undefined {
    const { records } = this.reads.blockSync(queue, queueOffset, queueOffset + 1)
    return records.length > 0 ? records : undefined
  }

  /** @param inLogMs store time of the oldest record of the log */
  earliestStoredMs(inLogMs: number | undefined): number | undefined {
    let earliestMs = inLogMs
    for (const runs of this.#segments.queues()) {
      const storedMs = runs.find(({ bytes }) => bytes > 0)?.firstStoredMs
      if (storedMs !== undefined) earliestMs = Math.min(storedMs, earliestMs ?? storedMs)
    }
    return earliestMs
  }

  /** What the queue entry of a record had. */
  tagsCodeOf(record: RecordScan): number {
    this.#properties.read(record.buffer, record.propertiesAt, record.propertiesEnd)
    return this.#tagsCode.ofRecord(record.topic, this.#properties, record)
  }

  #firstEntry({ records }: SealedBlock): QueueEntry | undefined {
    if (records.length === 0) return undefined
    this.#record.readChecked(records, 0)
    return entryFor(this.#record, this.tagsCodeOf(this.#record))
  }
}
