import { MqError } from '../../base/errors.ts'
import { lowestOf } from '../../base/lists.ts'
import { WorkSlices } from '../../base/work-slices.ts'
import { recordsIn } from '../../protocol/message/record-scan.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import type { LocalRecords } from '../../store/copy/local-records.ts'
import { emptyPart, hasRecords, type RecordPart } from '../../store/copy/record-source.ts'
import { TRACE_QUEUE } from '../../store/damage/record-traces.ts'
import { type Range, RangeSet } from '../../store/files/range-set.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { isUndecided, type QueueRange, UNDECIDED } from '../../store/segments/run.ts'
import type { SegmentWriter } from '../../store/segments/segment-writer.ts'
import { CompactedReads } from './compacted-reads.ts'
import type { SourceReplicas } from './source-replicas.ts'

/** Copied records are committed after about this many bytes, which bounds the work that a crash repeats. */
const COMMIT_BYTES = 48 * 1024 * 1024

export interface CopyParts {
  readonly store: MessageStore
  readonly sources: SourceReplicas
  readonly own: LocalRecords
  readonly isCompacted: (topic: string) => boolean
  /** All copied records are before this log offset. */
  readonly logEnd: number
  /** Called before records are written. It throws if the copy must end. */
  readonly beforeWrite: (bytes: number) => void
}

type Job = (copy: RangeCopy) => Promise<void>

/** Thrown if the best replica lacks part of a compacted queue. The copy then restarts and merges all replicas. */
class NeedsMergeError extends Error {}

/** Writes ranges of queues from other replicas into new segments. */
export class RangeCopy {
  readonly #parts: CopyParts
  /** Whether compacted queues are read from all replicas, and not only from the best one. */
  readonly #mergesReplicas: boolean
  readonly #missingRanges: QueueRange[] = []
  #writer: SegmentWriter
  #uncommittedBytes = 0
  /** The queue range that is being written to the segment as one run. */
  #run: QueueRange | undefined
  /** Whether any copied part of the current queue had open transactions. */
  #isUndecided = false
  /** Start offset of the log file that the current run's records came from. */
  #fileStart: number | undefined

  /**
   * Runs `job`, possibly twice, and commits what it copies. No other job changes the segments meanwhile.
   * @returns the ranges that no replica has supplied
   */
  static run(parts: CopyParts, job: Job): Promise<QueueRange[]> {
    return parts.store.segments.exclusive(() =>
      new RangeCopy(parts, false).#attempt(job).catch((error) => {
        if (!(error instanceof NeedsMergeError)) throw error
        return new RangeCopy(parts, true).#attempt(job)
      }),
    )
  }

  private constructor(parts: CopyParts, joins: boolean) {
    this.#mergesReplicas = joins
    this.#parts = parts
    this.#writer = this.#newWriter()
  }

  /** Limits a segment to the size of a log file, because a full disk reserves only that much space for a rewrite. */
  #newWriter(): SegmentWriter {
    const { logEnd, store } = this.#parts
    const { fileBytes } = store.log.files
    return store.segments.writer({ logEnd, ...(fileBytes < COMMIT_BYTES && { fileBytes }) })
  }

  /**
   * Copies ranges of a queue. A compacted queue is replaced as a whole, or one replica's value could outlive a
   * tombstone that the other has removed.
   * @param wanted ascending. Each queue can be added only once
   */
  async add({ topic, queueId }: TopicQueue, wanted: readonly Range[]): Promise<void> {
    const { isCompacted, store } = this.#parts
    const queue = { topic, queueId }
    const [first, last] = [wanted[0], wanted.at(-1)]
    if (!first || !last) return
    const isWhole = isCompacted(topic) && (await this.#canRead(queue, wanted))
    const whole = {
      from: Math.min(first.from, store.segments.runsOf(queue)[0]?.from ?? first.from),
      end: Math.max(last.end, store.segments.sealedEnd(queue)),
    }
    const holes = new RangeSet()
    const ranges = new RangeSet(isWhole ? [whole] : wanted)
    // Recopy all runs with open transactions, as they need each other's markers, which the source may have dropped.
    const [undecided] = store.segments.undecidedOf(queue)
    if (undecided && undecided.from < last.end) ranges.add({ from: undecided.from, end: whole.end })
    this.#isUndecided = false
    for (const range of ranges.ranges) await this.#copy({ ...queue, ...range }, isWhole, holes)
    for (const hole of wanted.flatMap((range) => holes.inside(range)))
      this.#missingRanges.push({ ...queue, ...hole })
  }

  async #attempt(job: Job): Promise<QueueRange[]> {
    try {
      await job(this)
      await this.#commit()
      return this.#missingRanges
    } finally {
      await this.#writer.abort()
    }
  }

  /** Whether a replica has any part of these ranges. */
  async #canRead(queue: TopicQueue, ranges: readonly Range[]): Promise<boolean> {
    for (let { end, from } of ranges) {
      while (from < end) {
        const { kind, next } = await this.#read({ ...queue, from, end })
        if (hasRecords(kind)) return true
        from = next
      }
    }
    return false
  }

  async #copy(range: QueueRange, isWhole: boolean, holes: RangeSet): Promise<void> {
    const { sources } = this.#parts
    const whole = isWhole ? this.#compactedReads() : undefined
    for (let { from } = range; from < range.end; ) {
      const rest = { ...range, from }
      const { kind, next, records } = await (whole ? whole.read(rest) : this.#read(rest))
      this.#checkPart(range, kind, isWhole)
      if (kind !== 'missing') this.#trackUndecided(rest, kind === 'undecided')
      if (kind === 'missing' || (kind === 'expired' && sources.pending.size > 0)) {
        this.#endRun()
        holes.add({ from, end: next })
      } else await this.#write({ ...range, from, end: next }, records)
      from = next
      if (this.#uncommittedBytes >= COMMIT_BYTES && (!isWhole || from >= range.end)) await this.#commit()
    }
    this.#endRun()
  }

  #checkPart(range: QueueRange, kind: RecordPart['kind'], isWhole: boolean): void {
    if (isWhole && !hasRecords(kind) && !this.#mergesReplicas) throw new NeedsMergeError()
    if (!isWhole && hasRecords(kind) && this.#parts.isCompacted(range.topic))
      throw new MqError('busy', `the compacted topic ${range.topic} must be copied as a whole`)
  }

  /** Tracks open transactions. @throws MqError busy if settled records would follow them, which would lose markers */
  #trackUndecided(range: QueueRange, isPartUndecided: boolean): void {
    if (isPartUndecided === this.#isUndecided) return
    const runs = this.#parts.store.segments.runsOf(range)
    if (!isPartUndecided || runs.some((run) => run.end > range.from && !isUndecided(run)))
      throw new MqError('busy', `a transaction in topic ${range.topic} has just ended`)
    this.#endRun()
    this.#isUndecided = true
  }

  #compactedReads(): CompactedReads {
    const { own, sources, store } = this.#parts
    const { readers } = sources
    return new CompactedReads(
      this.#mergesReplicas ? [...readers, (range) => own.readKnown(range)] : readers.slice(0, 1),
      new WorkSlices(store.clock),
    )
  }

  async #read(range: QueueRange): Promise<RecordPart> {
    const { own, sources } = this.#parts
    const pages = await sources.read(range)
    const endOfPages = (): number => lowestOf([range.end, ...pages.map(({ next }) => next)])
    // Read from the local log if no replica has the records, because the new segment run would hide them.
    if (!hasRecords(pages.at(-1)?.kind) && this.#isInLog(range))
      pages.push(await own.read({ ...range, end: endOfPages() }))
    const last = pages.at(-1)
    if (last && hasRecords(last.kind)) return last
    const isExpired = pages.some(({ kind }) => kind === 'expired')
    return emptyPart(isExpired ? 'expired' : 'missing', endOfPages())
  }

  #isInLog(range: QueueRange): boolean {
    const { damage, isOpen, queues, segments } = this.#parts.store
    if (!isOpen || damage.sorted.isIncomplete || range.topic === TRACE_QUEUE.topic) return false
    const queue = queues.existing(range.topic, range.queueId)
    return queue !== undefined && range.from >= Math.max(queue.logStart, segments.sealedEnd(range))
  }

  async #write(range: QueueRange, records: Buffer): Promise<void> {
    const { beforeWrite, logEnd, store } = this.#parts
    beforeWrite(records.length)
    const note = this.#isUndecided ? UNDECIDED : ''
    if (!this.#run) this.#writer.beginRun(range, range.from, note)
    this.#run = range
    for (const record of recordsIn(records)) {
      if (record.physicalOffset >= logEnd)
        throw new MqError('busy', `another replica has newer messages at these offsets of ${range.topic}`)
      const fileStart = store.log.files.startOf(record.physicalOffset)
      // Start a new segment run for each source log file, because a run can only expire as a whole.
      if (fileStart !== (this.#fileStart ?? fileStart)) {
        this.#writer.endRun(range, record.queueOffset)
        this.#writer.beginRun(range, record.queueOffset, note)
      }
      this.#fileStart = fileStart
      if (this.#writer.add(record)) await this.#writer.flush()
    }
    this.#uncommittedBytes += records.length
  }

  #endRun(): void {
    if (this.#run) this.#writer.endRun(this.#run, this.#run.end)
    this.#run = undefined
    this.#fileStart = undefined
  }

  async #commit(): Promise<void> {
    const { store } = this.#parts
    this.#endRun()
    const add = await this.#writer.finish()
    if (add.length > 0) await store.segments.commit({ add })
    store.retentionRules?.copied()
    this.#writer = this.#newWriter()
    this.#uncommittedBytes = 0
  }
}
