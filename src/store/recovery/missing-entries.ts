import { MqError } from '../../base/errors.ts'
import type { Logger } from '../../base/host.ts'
import { BLANK_BYTES } from '../../protocol/message/record-draft.ts'
import type { CommitLog } from '../commit-log/commit-log.ts'
import type { LogDamage } from '../commit-log/log-damage.ts'
import { skipAllGaps } from '../commit-log/log-gap.ts'
import { LogWalk } from '../commit-log/log-walk.ts'
import type { ConsumeQueue, QueueLog } from '../consume-queue/consume-queue.ts'
import type { ConsumeQueueTable } from '../consume-queue/consume-queue-table.ts'
import type { EntryRange } from '../consume-queue/log-of-queues.ts'
import { CQ_ENTRY_BYTES, fillerEntries, type QueueEntry } from '../consume-queue/queue-entry.ts'
import type { Redispatch } from '../dispatch/redispatch.ts'
import { type Range, RangeSet } from '../files/range-set.ts'

/** Maximum number of log bytes read at once to restore entries of a queue: all clients wait in the meantime. */
const RELOAD_BYTES_MAX = 1024 * 1024 * 1024

interface Parts {
  readonly log: CommitLog
  readonly damage: LogDamage
  readonly queueLog: Pick<QueueLog, 'holds' | 'lostBetween' | 'savedEnd'>
  /** Returns the log offset of the last checkpoint, before which a crash or power loss loses nothing. */
  readonly checkpointedEnd: () => number
  readonly logger: Logger
  readonly redispatch: Redispatch
  readonly queues: ConsumeQueueTable
}

/**
 * Restores entries of queues from the log while the store is open. Records in damaged parts keep their offsets. Their
 * entries are placeholders, at which readers wait until `EntryRepair` finds the records, or no replica has them.
 */
export class MissingEntries {
  readonly #parts: Parts

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /**
   * Restores entries that a failed sync may have lost.
   * @throws MqError internal when too much of the log must be read
   */
  reloadEntries(queue: ConsumeQueue, range: EntryRange): void {
    const { log, logger, redispatch } = this.#parts
    const { topic, queueId } = queue
    if (range.to - range.from > RELOAD_BYTES_MAX) {
      throw new MqError(
        'internal',
        `entries of ${topic}/${queueId} may be lost since log offset ${range.from}; restart the broker to rebuild them`,
      )
    }
    redispatch.reloadEntries(queue, log.files, range)
    logger.warn(
      { topic, queueId, from: range.first, end: range.end },
      'entries of a queue may be lost after a failed sync; read them again from the log',
    )
  }

  /**
   * Creates the lost first files of a queue again, if it has records between two log offsets. Only the first entry is
   * written. `EntryRepair` writes the others when they are read, without blocking clients.
   */
  restoreStart(queue: ConsumeQueue, from: number, to: number): void {
    const { logger, queues } = this.#parts
    const { files, queueId, topic } = queue
    const gaps: Range[] = []
    const found = this.#firstMissing(queue, { from, end: to }, gaps)
    const missing = { from: 0, end: found?.queueOffset ?? files.firstOffset / CQ_ENTRY_BYTES }
    const first =
      this.#firstAwaitingRepair(missing, { from, end: found?.physicalOffset ?? to }, gaps) ?? found
    if (!first) return
    const { queueOffset } = first
    const position = queueOffset * CQ_ENTRY_BYTES
    files.extendBack(position)
    files.writeSync(fillerEntries(position - files.firstOffset), files.firstOffset)
    if (first !== found) queue.markUnverified(queueOffset)
    queues.writes.repair(queue, first)
    logger.warn(
      { topic, queueId, queueOffset },
      'the first files of a queue were missing; rebuilding them from the log',
    )
  }

  /** Restores the last entries of a queue, from the records between two log offsets. */
  complete(queue: ConsumeQueue, from: number, end: number): void {
    const { log, logger, queues, redispatch } = this.#parts
    const { topic, queueId, maxOffset } = queue
    const records = redispatch.complete(queue, log.files, {
      from: Math.max(from, log.minOffset),
      end,
      isWholeLog: from <= log.minOffset,
      onJump: (queueOffset, physicalOffset, gaps) =>
        this.#prepareOffsetJump(queue, queueOffset, physicalOffset, gaps),
    })
    this.#keepSavedEnd(queue)
    queues.restoreExpiredEnd(queue)
    logger.warn(
      { topic, queueId, maxOffset, records },
      'the last entries of a queue were missing; rebuilt them from the log',
    )
  }

  /** Finds the queue's first valid record in a log range, and adds the damaged ranges before it to `gaps`. */
  #firstMissing(queue: ConsumeQueue, { from, end }: Range, gaps: Range[]): QueueEntry | undefined {
    const { log, redispatch } = this.#parts
    const walk = new LogWalk(log.files, from, { ...skipAllGaps(end, (gap) => gaps.push(gap)), knownEnd: end })
    while (walk.end < end && walk.next()) {
      const isMissing = walk.record.queueOffset * CQ_ENTRY_BYTES < queue.files.firstOffset
      const entry = isMissing && redispatch.entryIn(queue, walk.record)
      if (entry) return entry
    }
    return undefined
  }

  /**
   * Extends a queue to its saved end if its last records are damaged, so that new messages do not reuse their offsets.
   */
  #keepSavedEnd(queue: ConsumeQueue): void {
    const { checkpointedEnd, log, queueLog, queues } = this.#parts
    const noted = queueLog.savedEnd(queue)
    if (!noted || noted.queueOffset <= queue.maxOffset) return
    const { lastRecordAt: from, queueOffset } = noted
    if (from < log.minOffset || from <= queue.lastRecordAt) return
    // Trust only damage before the checkpoint: after it, a power loss may have put another record at that offset.
    if (from >= checkpointedEnd()) return
    // Stop if the log was truncated since, and so has another record at that offset, or none.
    if (!queueLog.holds(queue, placeholderAt(from, queueOffset - 1), false)) return
    const end = from + BLANK_BYTES
    this.#prepareOffsetJump(queue, queueOffset, end, [{ from, end }])
    queue.extendTo(queueOffset)
    queues.markDirty(queue)
  }

  /** Called before a queue skips offsets. A queue with no record in the log gets a placeholder to keep its start. */
  #prepareOffsetJump(queue: ConsumeQueue, queueOffset: number, end: number, gaps: readonly Range[]): boolean {
    const { log, queueLog } = this.#parts
    const from = Math.max(queue.lastRecordAt, log.minOffset)
    const first = this.#firstAwaitingRepair({ from: queue.maxOffset, end: queueOffset }, { from, end }, gaps)
    if (first && queue.lastRecordAt < log.minOffset) {
      queue.markUnverified(first.queueOffset)
      queue.appendAgain(first.queueOffset, first.physicalOffset, first.bytes, first.tagsCode)
    }
    return gaps.some((gap) => gap.end > from) || queueLog.lostBetween(from, end) !== undefined
  }

  /**
   * Requests a repair of the gaps in a log range from the other replicas.
   * @returns a placeholder entry for the lowest missing queue offset whose record may be in those gaps
   */
  #firstAwaitingRepair(missing: Range, part: Range, gaps: readonly Range[]): QueueEntry | undefined {
    const { damage, queues } = this.#parts
    if (!damage.hasReplicas() || missing.from >= missing.end) return undefined
    for (const gap of new RangeSet(gaps).inside(part)) damage.add(gap)
    const waiting = new RangeSet(damage.waiting.inside(part))
    const [first] = waiting.ranges
    // No placeholder is needed if the store waits for the repair, because that repair writes the entries itself.
    if (!first || damage.isRepairRequired) return undefined
    const countMax = Math.ceil(waiting.size / queues.offsetBytesMin) + waiting.ranges.length
    return placeholderAt(first.from, Math.max(missing.from, missing.end - countMax))
  }
}

/** Returns a placeholder entry. Its size is smaller than any record, so it cannot be mistaken for one. */
function placeholderAt(physicalOffset: number, queueOffset: number): QueueEntry {
  return { physicalOffset, bytes: BLANK_BYTES, tagsCode: 0, queueOffset, count: 1 }
}
