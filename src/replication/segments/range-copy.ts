import { MqError } from '../../base/errors.ts'
import { lowestOf } from '../../base/lists.ts'
import { recordsIn } from '../../protocol/message/record-scan.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import { emptyPart, type RecordPart, type RecordSource } from '../../store/copy/record-source.ts'
import { TRACE_QUEUE } from '../../store/damage/record-traces.ts'
import { type Range, RangeSet } from '../../store/files/range-set.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { QueueRange } from '../../store/segments/run.ts'
import type { SegmentWriter } from '../../store/segments/segment-writer.ts'
import type { Sources } from './sources.ts'

/** A crash repeats about this much of a copy. */
const COMMIT_BYTES = 48 * 1024 * 1024

export interface CopyParts {
  readonly store: MessageStore
  readonly sources: Sources
  readonly own: RecordSource
  readonly isCompacted: (topic: string) => boolean
  /** All copied records are before this log offset. */
  readonly logEnd: number
  /** Called before records are written. It throws if the copy must end. */
  readonly beforeWrite: (bytes: number) => void
}

/** Writes ranges of queues from other replicas into new segments. */
export class RangeCopy {
  readonly #parts: CopyParts
  readonly #holes: QueueRange[] = []
  #writer: SegmentWriter
  #uncommittedBytes = 0
  /** The run that the writer has begun. */
  #run: QueueRange | undefined
  /** The log file of its records. */
  #fileStart: number | undefined

  /**
   * Commits what `job` copies. No other job changes the segments meanwhile.
   * @returns the ranges that no replica has given
   */
  static run(parts: CopyParts, job: (copy: RangeCopy) => Promise<void>): Promise<QueueRange[]> {
    return parts.store.segments.exclusive(async () => {
      const copy = new RangeCopy(parts)
      try {
        await job(copy)
        await copy.#commit()
        return copy.#holes
      } finally {
        await copy.#writer.abort()
      }
    })
  }

  private constructor(parts: CopyParts) {
    this.#parts = parts
    this.#writer = parts.store.segments.writer({ logEnd: parts.logEnd })
  }

  /**
   * A compacted queue is replaced as a whole. A value from one replica would otherwise outlive the tombstone that
   * the other has removed.
   * @param wanted ascending. A queue can be copied once
   */
  async add({ topic, queueId }: TopicQueue, wanted: readonly Range[]): Promise<void> {
    const { isCompacted, store } = this.#parts
    const queue = { topic, queueId }
    const [first, last] = [wanted[0], wanted.at(-1)]
    if (!first || !last) return
    const isWhole = isCompacted(topic) && (await this.#read({ ...queue, ...first })).kind === 'records'
    const whole = {
      from: Math.min(first.from, store.segments.runsOf(queue)[0]?.from ?? first.from),
      end: Math.max(last.end, store.segments.sealedEnd(queue)),
    }
    const holes = new RangeSet()
    for (const range of isWhole ? [whole] : wanted) await this.#copy({ ...queue, ...range }, isWhole, holes)
    for (const hole of wanted.flatMap((range) => holes.inside(range))) this.#holes.push({ ...queue, ...hole })
  }

  async #copy(range: QueueRange, isWhole: boolean, holes: RangeSet): Promise<void> {
    const versions = isWhole ? new Map<string, string>() : undefined
    for (let { from } = range; from < range.end; ) {
      const { kind, next, records } = await this.#read({ ...range, from }, versions)
      if (next <= from)
        throw new MqError('badBody', `another replica has sent an empty range of ${range.topic}`)
      if (kind === 'missing') {
        this.#endRun()
        holes.add({ from, end: next })
      } else await this.#write({ ...range, from, end: next }, records)
      from = next
      if (this.#uncommittedBytes >= COMMIT_BYTES && (!isWhole || from >= range.end)) await this.#commit()
    }
    this.#endRun()
  }

  /** @param versions of the earlier pages by replica, if all pages must be from one state of the queue */
  async #read(range: QueueRange, versions?: Map<string, string>): Promise<RecordPart> {
    const { own, sources } = this.#parts
    const named = await sources.read(range)
    for (const [name, { version }] of named) if (!versions?.has(name)) versions?.set(name, version)
    const isChanged = (known: Map<string, string>): boolean =>
      named[0]?.[0] !== [...known.keys()][0] ||
      named.some(([name, { version }]) => known.get(name) !== version)
    if (versions && isChanged(versions))
      throw new MqError(
        'busy',
        `the source of the compacted topic ${range.topic} has changed during its copy`,
      )
    const pages = named.map(([, page]) => page)
    const endOfPages = (): number => lowestOf([range.end, ...pages.map(({ next }) => next)])
    // the new run hides the records that the log has here
    if (pages.at(-1)?.kind !== 'records' && this.#isInLog(range))
      pages.push(await own.read({ ...range, end: endOfPages() }))
    const last = pages.at(-1)
    if (last?.kind === 'records') return last
    const isExpired = sources.pending.size === 0 && pages.some(({ kind }) => kind === 'expired')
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
    if (!this.#run) this.#writer.beginRun(range, range.from)
    this.#run = range
    for (const record of recordsIn(records)) {
      if (record.physicalOffset >= logEnd)
        throw new MqError('busy', `another replica has newer messages at these offsets of ${range.topic}`)
      const fileStart = store.log.files.startOf(record.physicalOffset)
      // a run expires as a whole, so it has records of one log file only
      if (fileStart !== (this.#fileStart ?? fileStart)) {
        this.#writer.endRun(range, record.queueOffset)
        this.#writer.beginRun(range, record.queueOffset)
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
    const { logEnd, store } = this.#parts
    this.#endRun()
    const add = await this.#writer.finish()
    if (add.length > 0) await store.segments.commit({ add })
    this.#writer = store.segments.writer({ logEnd })
    this.#uncommittedBytes = 0
  }
}
