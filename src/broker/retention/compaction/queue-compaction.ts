import type { RecordScan } from '../../../protocol/message/record-scan.ts'
import type { Run } from '../../../store/segments/run.ts'
import type { TopicPolicies } from '../topic-policies.ts'
import { aloneMsOf, cleanNote } from './clean-notes.ts'
import { haveTombstonesExpired, isStillAllowed } from './compaction-rules.ts'
import type { Plan } from './due-queues.ts'
import { type FilterParts, QueueFilter, type Stretch } from './queue-filter.ts'
import type { SegmentOutput } from './segment-output.ts'

/** A clean run of this share of a log file stays as it is, unless it loses a record. Smaller ones are merged. */
const LARGE_RUN_PART = 1 / 128
const LARGE_RUN_BYTES_MIN = 64 * 1024

/** Tombstones expire together if their times are within this share of `delete.retention.ms`. */
const TOGETHER_PART = 1 / 8

/** Share of the dirty bytes that a compaction for space must drop. It needs space before it frees any. */
const GAIN_MIN = 1 / 8

export interface CompactionParts extends FilterParts {
  readonly policies: TopicPolicies
}

/** Adjacent stretches that become one run. */
interface NewRun {
  readonly from: number
  readonly stretches: Stretch[]
  end: number
  /** See `cleanNote`. */
  aloneMs: number | undefined
  /** Whether this compaction gives it new tombstones. */
  isFresh: boolean
}

/**
 * One compaction of one queue. It writes from the start on, and can commit at any record. So a tombstone never goes
 * before the values that it deletes, and a large queue needs no space for a second copy.
 */
export class QueueCompaction {
  readonly #parts: CompactionParts
  readonly #plan: Plan
  readonly #filter: QueueFilter
  readonly #runs: NewRun[] = []

  constructor(parts: CompactionParts, plan: Plan) {
    this.#parts = parts
    this.#plan = plan
    this.#filter = new QueueFilter(parts, plan)
  }

  /**
   * Reads the keys, and chooses the runs to replace.
   * @returns false if that would free too little
   * @throws as `QueueFilter`
   */
  async prepare(): Promise<boolean> {
    const { segments, log, time } = this.#parts.store
    const { clean, dirty, reason } = this.#plan
    const filter = this.#filter
    await filter.readKeys()
    if (reason === 'space' && !(await this.#freesEnough())) return false
    const largeBytes = Math.max(log.files.fileBytes * LARGE_RUN_PART, LARGE_RUN_BYTES_MIN)
    for (const run of clean) {
      const stretch = this.#stretchOf(run)
      const mayStay = run.bytes >= largeBytes && !stretch.dropsTombstones
      // a damaged block can become readable again, with values that were deleted meanwhile
      if (mayStay && (await filter.droppedBytes(stretch, 0)) === 0 && !segments.damage.overlaps(run)) continue
      this.#add(stretch, stretch.dropsTombstones ? undefined : aloneMsOf(run))
    }
    if (dirty.from < filter.dirtyEnd) {
      const stretch = { from: dirty.from, end: filter.dirtyEnd, dropsTombstones: false }
      this.#add(stretch, filter.hasTombstones ? time.nowMs() : undefined).isFresh = filter.hasTombstones
    }
    return true
  }

  /** @throws as `QueueFilter` and `SegmentOutput` */
  async write(output: SegmentOutput): Promise<void> {
    const { queue, start } = this.#plan
    // a power loss can take back the start offset. Deleted values must not return then without their tombstones
    if (start > queue.localStart)
      output.starts.push({ topic: queue.topic, queueId: queue.queueId, offset: start })
    output.conditions.add(this.#isValid)
    for (const run of this.#runs) await this.#writeRun(run, output)
  }

  readonly #isValid = (): boolean => {
    const { policy, queue } = this.#plan
    return !queue.isDeleted && isStillAllowed(policy, this.#parts.policies.of(queue.topic))
  }

  async #writeRun(run: NewRun, output: SegmentOutput): Promise<void> {
    const { queue } = this.#plan
    const begin = (from: number): void => {
      output.conditions.add(this.#isValid)
      output.writer.beginRun(
        queue,
        from,
        cleanNote(run.isFresh ? this.#parts.store.time.nowMs() : run.aloneMs),
      )
    }
    const add = (record: RecordScan): Promise<void> | undefined =>
      output.add(record) ? output.writer.flush() : undefined
    const addAfterCommit = async (record: RecordScan): Promise<void> => {
      output.writer.endRun(queue, record.queueOffset)
      await output.commit()
      output.refuseGrown()
      begin(Math.max(record.queueOffset, run.from))
      await add(record)
    }
    begin(run.from)
    for (const stretch of run.stretches)
      await this.#filter.filter(stretch, (record) =>
        output.isFullFor(record.bytes) ? addAfterCommit(record) : add(record),
      )
    output.writer.endRun(queue, run.end)
  }

  #stretchOf(run: Run): Stretch {
    const { keepsTombstones, policy, start } = this.#plan
    const dropsTombstones =
      !keepsTombstones && haveTombstonesExpired(this.#parts.store, aloneMsOf(run), policy)
    return { from: Math.max(run.from, start), end: run.end, dropsTombstones }
  }

  #add(stretch: Stretch, aloneMs: number | undefined): NewRun {
    const periodOf = (ms: number): number =>
      Math.floor(ms / Math.max(this.#plan.policy.tombstoneMs * TOGETHER_PART, 1))
    const fits = (other: number | undefined): boolean =>
      aloneMs === undefined || other === undefined || periodOf(aloneMs) === periodOf(other)
    let run = this.#runs.at(-1)
    if (!run || run.end !== stretch.from || !fits(run.aloneMs)) {
      run = { from: stretch.from, end: stretch.from, stretches: [], aloneMs, isFresh: false }
      this.#runs.push(run)
    }
    run.stretches.push(stretch)
    run.end = stretch.end
    if (aloneMs !== undefined) run.aloneMs = Math.max(aloneMs, run.aloneMs ?? aloneMs)
    return run
  }

  async #freesEnough(): Promise<boolean> {
    const { clean, dirty, dirtyBytes } = this.#plan
    const filter = this.#filter
    const readBytes = (dirtyBytes * (filter.dirtyEnd - dirty.from)) / (dirty.end - dirty.from)
    let lackingBytes = readBytes * GAIN_MIN - filter.droppedDirtyBytes
    for (const run of clean)
      if (lackingBytes > 0) lackingBytes -= await filter.droppedBytes(this.#stretchOf(run), lackingBytes)
    return lackingBytes <= 0
  }
}
