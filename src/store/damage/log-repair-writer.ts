import { MqError } from '../../base/errors.ts'
import type { AppendPipeline } from '../append/append-pipeline.ts'
import type { LogChecksums } from '../checksums/log-checksums.ts'
import type { CommitLog } from '../commit-log/commit-log.ts'
import type { LogDamage } from '../commit-log/log-damage.ts'
import { skipAllGaps } from '../commit-log/log-gap.ts'
import type { LogHoles } from '../commit-log/log-holes.ts'
import { LogWalk } from '../commit-log/log-walk.ts'
import { lastValidRecord } from '../commit-log/whole-records.ts'
import type { ConsumeQueueTable } from '../consume-queue/consume-queue-table.ts'
import { entryFor } from '../consume-queue/queue-entry.ts'
import type { TopicDeletions } from '../consume-queue/topic-deletions.ts'
import type { Redispatch } from '../dispatch/redispatch.ts'
import type { BlockCache } from '../files/block-cache.ts'
import { type Range, RangeSet } from '../files/range-set.ts'
import { CHECKSUM_BLOCK_BYTES } from '../files/read-check.ts'
import type { DamagedRecords } from '../read/damaged-records.ts'
import { bytesIn, hasEmptyBlock, type LogExcerpts } from './log-excerpts.ts'
import { LogPatch } from './log-patch.ts'
import { isMisplaced, restoreEntry } from './restore-entry.ts'

/** Maximum part of the log that is repaired at once. */
const PATCH_BYTES = 128 * CHECKSUM_BLOCK_BYTES

interface Parts {
  readonly log: CommitLog
  readonly checksums: LogChecksums
  readonly damage: LogDamage
  readonly damaged: DamagedRecords
  readonly holes: LogHoles
  readonly excerpts: LogExcerpts
  readonly cache: BlockCache
  readonly queues: ConsumeQueueTable
  readonly deletions: TopicDeletions
  readonly redispatch: Redispatch
  readonly pipeline: AppendPipeline
  readonly indexAgain: (from: number) => Promise<void> | undefined
  readonly saveQueues: () => Promise<void>
  readonly isOpen: () => boolean
  /** Returns why the log cannot use more disk space; undefined if it can. */
  readonly spaceProblem: () => string | undefined
}

/**
 * Repairs the log in place. A range stays marked as damaged until its bytes and queue entries are durable, so a crash
 * only repeats the repair. Its methods throw the disk's errors.
 */
export class LogRepairWriter {
  readonly #parts: Parts
  /** Repaired ranges that are not synced yet. After a failed sync, the files may only appear to have them. */
  readonly #unsyncedRanges = new RangeSet()
  /** Valid-looking records that counted as damaged before a repair. Kept in case their block is repaired again. */
  readonly #suspected = new RangeSet()
  #hasNewEntries = false

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Number of lost log bytes, except those expired on other replicas or accepted as lost by `store rebuild`. */
  get lostBytes(): number {
    const { damage, damaged, log } = this.#parts
    const lost = new RangeSet(damage.lost.ranges)
    lost.delete({ from: 0, end: Math.max(damage.expiredEnd, log.minOffset) })
    for (const { from, end } of damaged.settled)
      lost.delete({ from: from - CHECKSUM_BLOCK_BYTES, end: end + CHECKSUM_BLOCK_BYTES })
    return lost.size
  }

  /** Splits a damaged range into block-aligned repair units within one file. Leaves out bytes that can still change. */
  *repairUnitsOf(range: Range): Generator<Range> {
    const { files } = this.#parts.log
    const blockOf = (offset: number): number =>
      offset - ((offset - files.startOf(offset)) % CHECKSUM_BLOCK_BYTES)
    for (
      let from = blockOf(range.from);
      Math.max(from, range.from) < Math.min(range.end, this.#repairableEndAt(from));
    ) {
      const end = Math.min(
        blockOf(range.end - 1) + CHECKSUM_BLOCK_BYTES,
        from + PATCH_BYTES,
        this.#repairableEndAt(from),
      )
      if (files.has(from)) yield { from, end }
      if (blockOf(end) !== end) return
      from = end
    }
  }

  /**
   * Reads a range and prepares its repair. @returns undefined if the store was closed meanwhile
   * @throws MqError busy if the repair would use up the space that is reserved for tables and the next start
   */
  async begin(core: Range): Promise<LogPatch | undefined> {
    const { checksums, damage, excerpts, isOpen, log, spaceProblem } = this.#parts
    const from = Math.max(core.from - CHECKSUM_BLOCK_BYTES, log.files.startOf(core.from))
    const window = { from, end: Math.min(core.end + CHECKSUM_BLOCK_BYTES, this.#repairableEndAt(from)) }
    await excerpts.preload(window)
    if (!isOpen()) return undefined
    checksums.forgetBlank(from)
    const excerpt = excerpts.examine(window)
    const problem = damage.waiting.overlaps(core.from, core.end) ? spaceProblem() : undefined
    if (problem !== undefined && hasEmptyBlock(excerpt)) throw new MqError('busy', problem)
    return new LogPatch(excerpt, core, checksums)
  }

  /** Writes the repaired bytes of a patch, and removes its fully repaired blocks from the damage list. */
  async finish(patch: LogPatch): Promise<void> {
    const { damage, indexAgain, isOpen, log, saveQueues } = this.#parts
    const { changed, core } = patch
    const complete = patch.missing.outside(core)
    if (!isOpen() || !log.files.has(core.from) || (changed.isEmpty && complete.length === 0)) return
    this.#suspected.delete({ from: 0, end: log.minOffset })
    for (const range of this.#parts.checksums.suspects.inside(core)) this.#suspected.add(range)
    this.#writePatch(patch)
    // Sync even if nothing was written now, because an earlier process may have died before its sync.
    await log.datasyncOld(core.from)
    this.#unsyncedRanges.delete(core)
    if (!isOpen()) return
    if (damage.isRepairRequired) await indexAgain(this.#restoreQueueEntries(core))
    if (!isOpen()) return
    if (this.#hasNewEntries) await saveQueues()
    this.#hasNewEntries = false
    if (!changed.isEmpty) this.#suspectNeighbours(patch)
    for (const range of complete) damage.delete(range)
  }

  /** Marks a range as lost for good, so that readers skip its damaged records. */
  markLost(range: Range): void {
    const { checksums, damage, holes } = this.#parts
    damage.waiting.delete(range)
    damage.lost.add(range)
    if (holes.has(range.from)) checksums.forget(range.from, range.end)
  }

  /** Extends the idle log's files to another replica's log end, and marks the added range for repair. */
  extendTo(end: number): void {
    const { damage, log, pipeline } = this.#parts
    damage.add({ from: log.end, end })
    damage.requireRepair()
    damage.save()
    log.files.cover({ from: log.end, end })
    pipeline.confirmedRecordAt = -1
  }

  #repairableEndAt(offset: number): number {
    const { log, pipeline } = this.#parts
    return Math.min(log.files.startOf(offset) + log.files.fileBytes, log.durableEnd, pipeline.confirmedEnd)
  }

  #writePatch({ changed, core, excerpt, wrongChecksumBlocks }: LogPatch): void {
    const { cache, checksums, damage, holes, log } = this.#parts
    if (!changed.isEmpty) holes.reopen(log.files.startOf(core.from))
    for (const range of changed.ranges) this.#unsyncedRanges.add(range)
    for (const range of this.#unsyncedRanges.inside(core)) log.overwrite(bytesIn(excerpt, range), range.from)
    for (const { from, end } of wrongChecksumBlocks.ranges) checksums.forget(from, end)
    checksums.rewritten(core.from, core.end, excerpt.bad.outside(core))
    cache.clear()
    damage.countRepaired(changed.size)
  }

  /** Restores the queue entries of the records in a repaired range. @returns the log offset of the first record */
  #restoreQueueEntries({ from, end }: Range): number {
    const { deletions, excerpts, pipeline, queues, redispatch } = this.#parts
    // Examine the range again, to flag the records whose damage only the block checksums reveal.
    excerpts.examine({ from, end })
    const files = excerpts.unchecked
    const first = lastValidRecord(files, from, Number.POSITIVE_INFINITY)?.at ?? files.startOf(from)
    const walk = new LogWalk(files, first, skipAllGaps(end), PATCH_BYTES)
    while (walk.end < end && walk.next() && walk.record.physicalOffset < end) {
      const { physicalOffset, storeTimestampMs } = walk.record
      const isDeleted = physicalOffset < (deletions.all.get(walk.record.topic) ?? 0)
      const { queue, tagsCode } = redispatch.copied(walk.record, isDeleted)
      const entry = entryFor(walk.record, tagsCode)
      const isSuspect = this.#suspected.overlaps(physicalOffset, walk.end)
      if (queue && !(isSuspect && isMisplaced(files, queues, queue, entry)))
        this.#hasNewEntries = restoreEntry(queues, queue, entry) || this.#hasNewEntries
      pipeline.confirmedMs = Math.max(pipeline.confirmedMs, storeTimestampMs)
      if (walk.end === pipeline.confirmedEnd) pipeline.confirmedRecordAt = physicalOffset
    }
    return first
  }

  /** Marks adjacent ranges for repair too if the damage continues there, since readers report only single blocks. */
  #suspectNeighbours({ core, excerpt }: LogPatch): void {
    const { damage, log } = this.#parts
    const { from, end } = core
    if (excerpt.bad.overlaps(excerpt.from, from))
      damage.add({ from: Math.max(from - PATCH_BYTES, log.files.startOf(from)), end: from })
    if (excerpt.bad.overlaps(end, excerpt.end))
      damage.add({ from: end, end: Math.min(end + PATCH_BYTES, this.#repairableEndAt(from)) })
  }
}
