import { firstIndex } from '../../base/first-index.ts'
import { PropertyScan } from '../../protocol/message/property-scan.ts'
import { RecordScan } from '../../protocol/message/record-scan.ts'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import { type EntryFields, entryFor, type QueueEntry } from '../consume-queue/queue-entry.ts'
import type { SealedEntries } from '../consume-queue/sealed-entries.ts'
import type { TagsCode } from '../consume-queue/tags-code.ts'
import type { Range } from '../files/range-set.ts'
import { type Run, runIndexFrom } from '../segments/run.ts'
import type { SegmentReads } from '../segments/segment-reads.ts'
import type { SegmentBlock } from '../segments/segment-search.ts'
import type { Segments } from '../segments/segments.ts'

/** Presents a queue's records in segments as the older part of that queue. Its reads throw like `SegmentReads`. */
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

  decidedEndOf(queue: ConsumeQueue): number {
    return this.#segments.undecidedOf(queue)[0]?.from ?? this.endOf(queue)
  }

  /** The run with the next record from an offset on, if only the bucket has it. */
  remoteRun(queue: ConsumeQueue, queueOffset: number): Run | undefined {
    return queueOffset < queue.sealedEnd ? this.reads.remoteRun(queue, queueOffset) : undefined
  }

  /** Queue offset from which on all records can be read without the bucket. */
  remoteEnd(queue: ConsumeQueue): number {
    return this.#segments.runsOf(queue).findLast(({ segment }) => segment.isRemote)?.end ?? 0
  }

  /** Queue offset after the last record uploaded to the bucket, which may also be on disk; 0 if there is none. */
  tieredEnd(queue: ConsumeQueue): number {
    return this.#segments.runsOf(queue).findLast(({ segment }) => segment.object !== undefined)?.end ?? 0
  }

  /** Estimates the store time of a remote record from its run. Undefined for any other offset. */
  remoteMs(queue: ConsumeQueue, queueOffset: number): number | undefined {
    const run = this.remoteRun(queue, queueOffset)
    if (!run || queueOffset < queue.localStart) return undefined
    const part = Math.max(queueOffset - run.from, 0) / Math.max(run.end - 1 - run.from, 1)
    return Math.round(run.firstStoredMs + part * (run.lastStoredMs - run.firstStoredMs))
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
    return { physicalOffset: run.firstPosition, bytes: Math.ceil(blockBytesOf(run)), tagsCode: 0 }
  }

  firstWhere(queue: ConsumeQueue, fulfils: (entry: Pick<QueueEntry, 'physicalOffset'>) => boolean): number {
    const isReached = (entry: QueueEntry | undefined): boolean => entry === undefined || fulfils(entry)
    const end = Math.max(this.endOf(queue), queue.logStart)
    const inLog = firstIndex(end, queue.maxOffset, (offset) => isReached(queue.logEntry(offset)))
    if (inLog > end) return inLog
    const runs = this.#segments.runsOf(queue).filter(({ bytes }) => bytes > 0)
    const low = runs.find((run) => fulfils({ physicalOffset: run.lastPosition }))?.from ?? end
    const high = runs.find((run) => fulfils({ physicalOffset: run.firstPosition }))?.from ?? end
    const first = firstIndex(Math.max(low, this.startOf(queue)), Math.min(high, end), (offset) =>
      isReached(this.entryFrom(queue, offset)),
    )
    return first < end ? Math.max(this.entryFrom(queue, first)?.queueOffset ?? end, first) : end
  }

  /** Whether both ends of a range of queue offsets are in segments that store the timestamps of their blocks. */
  hasTimes(queue: ConsumeQueue, { end, from }: Range): boolean {
    const runs = this.#segments.runsOf(queue)
    return [from, end - 1].every((offset) => Number.isFinite(runs[runIndexFrom(runs, offset)]?.latestMs))
  }

  /** The stored record that covers an offset. */
  recordOf(queue: ConsumeQueue, queueOffset: number): Buffer | undefined {
    const { records } = this.reads.blockSync(queue, queueOffset, queueOffset + 1)
    return records.length > 0 ? records : undefined
  }

  /** Store time of the oldest record in segments or log. `inLogMs` is that of the oldest record in the log. */
  earliestStoredMs(inLogMs: number | undefined): number | undefined {
    let earliestMs = inLogMs
    for (const runs of this.#segments.queues()) {
      const storedMs = runs.find(({ bytes }) => bytes > 0)?.firstStoredMs
      if (storedMs !== undefined) earliestMs = Math.min(storedMs, earliestMs ?? storedMs)
    }
    return earliestMs
  }

  /** Computes the tags code that the record's queue entry had before the record moved to a segment. */
  tagsCodeOf(record: RecordScan): number {
    this.#properties.read(record.buffer, record.propertiesAt, record.propertiesEnd)
    return this.#tagsCode.ofRecord(record.topic, this.#properties, record)
  }

  #firstEntry({ records }: SegmentBlock): QueueEntry | undefined {
    if (records.length === 0) return undefined
    this.#record.readChecked(records, 0)
    return entryFor(this.#record, this.tagsCodeOf(this.#record))
  }
}

/** Estimates the mean size of a run's blocks. A volume lists no blocks, so its member segments are used instead. */
function blockBytesOf({ bytes, end, endBlock, firstBlock, from, segment }: Run): number {
  const rowBytes = bytes / Math.max(endBlock - firstBlock, 1)
  const blockCount = segment.members?.reduce((sum, { layout }) => sum + layout.blockCount, 0)
  return blockCount
    ? Math.min(rowBytes, Math.max(segment.recordBytes / blockCount, bytes / (end - from)))
    : rowBytes
}
