import { MqError } from '../../base/errors.ts'
import type { Clock, Logger } from '../../base/host.ts'
import { waitUntil } from '../../base/wait-until.ts'
import type { CommitLog } from '../commit-log/commit-log.ts'
import { AwaitsRepair, type LogDamage } from '../commit-log/log-damage.ts'
import { skipAllGaps } from '../commit-log/log-gap.ts'
import type { LogReader } from '../commit-log/log-reader.ts'
import { LogWalk } from '../commit-log/log-walk.ts'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import type { ConsumeQueueTable } from '../consume-queue/consume-queue-table.ts'
import { endOf, type QueueEntry } from '../consume-queue/queue-entry.ts'
import type { Redispatch } from '../dispatch/redispatch.ts'
import { RangeSet } from '../files/range-set.ts'
import type { DamagedRecords } from './damaged-records.ts'
import type { RecordLookup } from './record-lookup.ts'

/** Limit on repeated reads of an entry that a failing disk returns intact for the repair, but damaged for readers. */
const INTACT_REREADS_MAX = 10

/** Number of records checked before other work can run, and length of that pause. */
const RECORDS_PER_SLICE = 500
const PAUSE_MS = 1

/** How long a reader waits for a repair from another replica before it gets an error, and tries again. */
const REPAIR_WAIT_MS_MAX = 2000

export interface EntryRepairParts {
  readonly damage: LogDamage
  readonly clock: Clock
  readonly logger: Logger
  readonly log: CommitLog
  readonly queues: ConsumeQueueTable
  readonly reader: LogReader
  readonly lookup: RecordLookup
  readonly redispatch: Redispatch
  readonly damaged: DamagedRecords
  readonly confirmedEnd: () => number
  /** End of the log when the topic was last deleted, or 0: records before it do not belong to the current topic. */
  readonly deletedEnd: (topic: string) => number
}

/**
 * Finds out why a queue entry does not point to its record. If the disk has damaged the queue's
 * file, the log still has the record, and the entry is written again. If it has damaged the record,
 * readers wait while another replica may have it. Otherwise it is noted as damaged, and they skip it.
 */
export class EntryRepair {
  readonly #parts: EntryRepairParts
  /** Repairs under way. */
  readonly #repairs = new Map<ConsumeQueue, Promise<void>>()
  /** The entry that was last found intact, and how often in a row. */
  #lastIntact: { readonly queue: ConsumeQueue; readonly queueOffset: number; count: number } | undefined
  /** Log ranges already sent for repair, so that an intact range with a wrong entry is not sent again and again. */
  readonly #reportedRanges = new RangeSet()
  #isStopped = false

  constructor(parts: EntryRepairParts) {
    this.#parts = parts
  }

  /** Whether the record of this offset is known to be lost. */
  isRecordLost(queue: ConsumeQueue, queueOffset: number): boolean {
    return this.#parts.damaged.isKnown(queue, queueOffset) && !this.#isAwaitingRepair(queue, queueOffset)
  }

  /**
   * Repairs the entry, or notes its record as damaged. If a repair of another entry of the queue is
   * under way, waits for that instead.
   * @throws AwaitsRepair; the disk's error
   */
  async repair(queue: ConsumeQueue, queueOffset: number): Promise<void> {
    const underWay = this.#repairs.get(queue)
    if (underWay) return underWay
    const work = this.#repairOrWait(queue, queueOffset)
    this.#repairs.set(queue, work)
    try {
      await work
    } finally {
      this.#repairs.delete(queue)
    }
  }

  /** Like `repair`, but synchronous. */
  repairSync(queue: ConsumeQueue, queueOffset: number): void {
    const steps = this.#repairSteps(queue, queueOffset)
    while (!steps.next().done);
  }

  stop(): void {
    this.#isStopped = true
  }

  async #repairOrWait(queue: ConsumeQueue, queueOffset: number): Promise<void> {
    const { clock, damage } = this.#parts
    try {
      await this.#inSlices(this.#repairSteps(queue, queueOffset))
    } catch (error) {
      if (!(error instanceof AwaitsRepair)) throw error
      const isOwn = this.#isAwaitingRepair(queue, queueOffset)
      const isDecided = (): boolean =>
        !(isOwn ? this.#isAwaitingRepair(queue, queueOffset) : damage.isWaiting)
      await waitUntil(clock, () => this.#isStopped || isDecided(), REPAIR_WAIT_MS_MAX)
      if (this.#isStopped || !isDecided()) throw error
    }
  }

  #isAwaitingRepair(queue: ConsumeQueue, queueOffset: number): boolean {
    const { damage } = this.#parts
    const entry = damage.isWaiting ? queue.logEntry(queueOffset) : undefined
    return (
      entry !== undefined && damage.waiting.overlaps(entry.physicalOffset, entry.physicalOffset + entry.bytes)
    )
  }

  async #inSlices(steps: Generator<void>): Promise<void> {
    for (let count = 1; !steps.next().done; count++) {
      if (this.#isStopped) throw new MqError('shuttingDown', 'the store is being closed')
      if (count % RECORDS_PER_SLICE !== 0) continue
      await new Promise<void>((resolve) => {
        this.#parts.clock.after(PAUSE_MS, resolve)
      })
    }
  }

  *#repairSteps(queue: ConsumeQueue, queueOffset: number): Generator<void> {
    const { damaged, lookup } = this.#parts
    if (lookup.pointsToRecord(queue, queueOffset)) {
      this.#dropCachedReads(queue, queueOffset)
      return
    }
    const { reason } = damaged
    if (lookup.isGapAt(queue, queueOffset)) {
      this.markLost(queue, queueOffset, reason, yield* lastOffsetWithSameEntry(queue, queueOffset, 1))
      return
    }
    // A disk loses whole sectors, so the entries next to this one may be damaged too.
    let first = queueOffset
    while (first > queue.logStart && !lookup.pointsToRecord(queue, first - 1))
      first = yield* lastOffsetWithSameEntry(queue, first - 1, -1)
    let end = queueOffset + 1
    while (end < queue.maxOffset && !lookup.pointsToRecord(queue, end))
      end = (yield* lastOffsetWithSameEntry(queue, end, 1)) + 1
    yield* this.#repairBetween(queue, first, end)
    let repaired = 0
    for (let offset = first; offset < end; ) {
      const last = yield* lastOffsetWithSameEntry(queue, offset, 1)
      if (lookup.pointsToRecord(queue, offset)) repaired += last + 1 - offset
      else this.markLost(queue, offset, 'the log has no whole record of it', last)
      offset = last + 1
    }
    const { topic, queueId } = queue
    const what = { topic, queueId, first, end, repaired }
    if (repaired > 0) this.#parts.logger.warn(what, 'repaired entries of a queue that the disk had damaged')
  }

  /**
   * Handles an intact entry: the caller has read it, or its record, before a repair or during a
   * temporary fault of the disk. Drops the cached data, so that the next read loads it again.
   */
  #dropCachedReads(queue: ConsumeQueue, queueOffset: number): void {
    const isAgain = this.#lastIntact?.queue === queue && this.#lastIntact.queueOffset === queueOffset
    const count = isAgain && this.#lastIntact ? this.#lastIntact.count + 1 : 1
    this.#lastIntact = { queue, queueOffset, count }
    if (count > INTACT_REREADS_MAX)
      this.markLost(queue, queueOffset, 'each read from disk returns something different')
    this.#parts.queues.reads.forgetRead(queue, queueOffset)
    this.#parts.reader.forgetRead(queue.logEntry(queueOffset)?.physicalOffset ?? 0)
  }

  /** Writes the entries between two intact ones again, if the log has their whole records. */
  *#repairBetween(queue: ConsumeQueue, first: number, end: number): Generator<void> {
    const { confirmedEnd, deletedEnd, log, queues, redispatch } = this.#parts
    const before = first > queue.logStart ? queue.logEntry(first - 1) : undefined
    // Start the log search at the previous intact entry's record if that can be the same batch, else after it.
    const from = before ? searchStart(before, first) : Math.max(log.minOffset, deletedEnd(queue.topic))
    const after = end < queue.maxOffset ? queue.logEntry(end) : undefined
    const to = after && after.physicalOffset + (after.queueOffset < end ? after.bytes : 0)
    const walk = new LogWalk(log.files, from, skipAllGaps(to ?? confirmedEnd()))
    while (walk.end < (to ?? confirmedEnd()) && walk.next()) {
      const entry = redispatch.entryIn(queue, walk.record)
      // A record with a damaged count or offset must not replace intact entries.
      const isInside = entry && entry.queueOffset >= first && endOf(entry) <= end
      if (entry && (isInside || isSame(entry, before) || isSame(entry, after)))
        queues.writes.repair(queue, entry)
      yield
    }
  }

  /**
   * Lets readers skip a record.
   * @param last the last offset to skip
   * @throws AwaitsRepair while another replica may have it
   */
  markLost(queue: ConsumeQueue, queueOffset: number, reason: string, last = queueOffset): void {
    const { topic, queueId } = queue
    const { physicalOffset, bytes } = queue.logEntry(queueOffset) ?? { physicalOffset: -1, bytes: 0 }
    const { damage, damaged, lookup } = this.#parts
    const range = { from: physicalOffset, end: physicalOffset + bytes }
    // Older parts of a log have no checksums, so only a reader notices their damage. Report it for repair.
    const isNew =
      damage.hasReplicas() && !damage.overlaps(range.from, range.end) && !this.#reportedRanges.covers(range)
    if (isNew && lookup.isGapAt(queue, queueOffset)) {
      this.#reportedRanges.add(range)
      damage.add(range)
    }
    damage.throwIfAwaitingRepair(range.from, range.end)
    // A placeholder entry does not show where its record was, so wait for any pending repair.
    if (damage.isWaiting && !damage.lost.overlaps(range.from, range.end)) throw new AwaitsRepair()
    damaged.reportSkipped({
      topic,
      queueId,
      queueOffset,
      count: last + 1 - queueOffset,
      physicalOffset,
      bytes,
      reason,
    })
  }
}

function isSame(entry: QueueEntry, other: QueueEntry | undefined): boolean {
  return entry.physicalOffset === other?.physicalOffset && entry.count === other.count
}

/**
 * Finds the farthest offset in a direction that needs no check of its own, because it has the same entry. So a batch is
 * read once, also if each of its offsets has a placeholder.
 */
function* lastOffsetWithSameEntry(queue: ConsumeQueue, from: number, step: 1 | -1): Generator<void, number> {
  const entry = queue.logEntry(from)
  yield
  if (!entry || (!queue.entries.hasNumbered && !queue.tail.hasBatches)) return from
  const isAlike = (offset: number): boolean => {
    const other = queue.logEntry(offset)
    if (!other || !isSame(entry, other) || other.bytes !== entry.bytes) return false
    return entry.count === 1 || other.queueOffset === entry.queueOffset
  }
  // A placeholder can repeat the intact entry before it, which must not be skipped with the placeholders.
  const isRepetition = (offset: number): boolean =>
    isAlike(offset) && (entry.count > 1 || isAlike(offset - 1))
  if (!isRepetition(from)) return from
  let last = from
  for (; isRepetition(last + step); last += step) yield
  return last
}

/** Log offset from which to search for the record of queue offset `first`. `before` is the previous intact entry. */
function searchStart(before: QueueEntry, first: number): number {
  return before.physicalOffset + (endOf(before) > first ? 0 : before.bytes)
}
