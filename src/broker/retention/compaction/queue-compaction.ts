import type { RecordScan } from '../../../protocol/message/record-scan.ts'
import type { Run } from '../../../store/segments/run.ts'
import type { TopicPolicies } from '../topic-policies.ts'
import { compactedRunAnnotation, tombstonesSinceMsOf } from './clean-notes.ts'
import type { CompactionPlan } from './compaction-planner.ts'
import { haveTombstonesExpired, isCompactionStillValid } from './compaction-rules.ts'
import { type FilterParts, type FilterRange, QueueFilter } from './queue-filter.ts'
import type { SegmentOutput } from './segment-output.ts'

/** A compacted run above this fraction of a log file is rewritten only to drop a record. Smaller ones are merged. */
const LARGE_RUN_RATIO = 1 / 128
const LARGE_RUN_BYTES_MIN = 64 * 1024

/** Tombstones share a run and expire together if their times are within this fraction of `delete.retention.ms`. */
const TOMBSTONE_GROUPING_RATIO = 1 / 8

/** An early compaction to free space must drop this fraction of the dirty bytes, as it first needs space itself. */
const FREED_RATIO_MIN = 1 / 8

export interface CompactionParts extends FilterParts {
  readonly policies: TopicPolicies
}

/** Adjacent offset ranges that are rewritten as one run. */
interface NewRun {
  readonly from: number
  readonly stretches: FilterRange[]
  end: number
  /** The store time at which the run's tombstones began to expire; undefined if it has none. */
  aloneMs: number | undefined
  /** Whether this compaction adds new tombstones to the run. */
  isFresh: boolean
}

/**
 * One compaction of one queue. It writes in offset order, and can commit at any record. So a tombstone is never dropped
 * before the values that it deletes, and a large queue needs no space for a second copy.
 */
export class QueueCompaction {
  readonly #parts: CompactionParts
  readonly #plan: CompactionPlan
  readonly #filter: QueueFilter
  readonly #runs: NewRun[] = []

  constructor(parts: CompactionParts, plan: CompactionPlan) {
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
    const largeBytes = Math.max(log.files.fileBytes * LARGE_RUN_RATIO, LARGE_RUN_BYTES_MIN)
    for (const run of clean) {
      const stretch = this.#filterRangeOf(run)
      const mayStay = run.bytes >= largeBytes && !stretch.dropsTombstones
      // Always rewrite a damaged run: a block could become readable again, with values that were deleted meanwhile.
      if (mayStay && (await filter.droppedBytes(stretch, 0)) === 0 && !segments.damage.overlaps(run)) continue
      this.#add(stretch, stretch.dropsTombstones ? undefined : tombstonesSinceMsOf(run))
    }
    if (dirty.from < filter.dirtyEnd) {
      const stretch = { from: dirty.from, end: filter.dirtyEnd, dropsTombstones: false }
      this.#add(stretch, filter.hasTombstones ? time.nowMs() : undefined).isFresh = filter.hasTombstones
    }
    return true
  }

  /** Writes the records that survive compaction into segments. @throws as `QueueFilter` and `SegmentOutput` */
  async write(output: SegmentOutput): Promise<void> {
    const { queue, start } = this.#plan
    // Commit the start offset too. If a power loss reverted it, deleted values would return without tombstones.
    if (start > queue.localStart)
      output.starts.push({ topic: queue.topic, queueId: queue.queueId, offset: start })
    output.conditions.add(this.#isValid)
    for (const run of this.#runs) await this.#writeRun(run, output)
  }

  readonly #isValid = (): boolean => {
    const { policy, queue } = this.#plan
    return !queue.isDeleted && isCompactionStillValid(policy, this.#parts.policies.of(queue.topic))
  }

  async #writeRun(run: NewRun, output: SegmentOutput): Promise<void> {
    const { queue } = this.#plan
    const begin = (from: number): void => {
      output.conditions.add(this.#isValid)
      output.writer.beginRun(
        queue,
        from,
        compactedRunAnnotation(run.isFresh ? this.#parts.store.time.nowMs() : run.aloneMs),
      )
    }
    const add = (record: RecordScan): Promise<void> | undefined =>
      output.add(record) ? output.writer.flush() : undefined
    const addAfterCommit = async (record: RecordScan): Promise<void> => {
      output.writer.endRun(queue, record.queueOffset)
      await output.commit()
      output.checkSpaceGrowth()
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

  #filterRangeOf(run: Run): FilterRange {
    const { keepsTombstones, policy, start } = this.#plan
    const dropsTombstones =
      !keepsTombstones && haveTombstonesExpired(this.#parts.store, tombstonesSinceMsOf(run), policy)
    return { from: Math.max(run.from, start), end: run.end, dropsTombstones }
  }

  #add(stretch: FilterRange, aloneMs: number | undefined): NewRun {
    const periodOf = (ms: number): number =>
      Math.floor(ms / Math.max(this.#plan.policy.tombstoneMs * TOMBSTONE_GROUPING_RATIO, 1))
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
    let lackingBytes = readBytes * FREED_RATIO_MIN - filter.droppedDirtyBytes
    for (const run of clean)
      if (lackingBytes > 0) lackingBytes -= await filter.droppedBytes(this.#filterRangeOf(run), lackingBytes)
    return lackingBytes <= 0
  }
}
