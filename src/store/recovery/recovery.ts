import type { Clock, Disk, Logger } from '../../base/host.ts'
import type { Steps } from '../../base/steps.ts'
import type { RecordScan } from '../../protocol/message/record-scan.ts'
import type { CommitLog } from '../commit-log/commit-log.ts'
import { type CutReport, copyDamagedRange, copyTail } from '../commit-log/cut-tail.ts'
import type { LogDamage } from '../commit-log/log-damage.ts'
import { type LogGap, skipAllGaps } from '../commit-log/log-gap.ts'
import { LogWalk } from '../commit-log/log-walk.ts'
import type { SyncFailureMark } from '../commit-log/sync-failure-mark.ts'
import type { UnsavedCopy } from '../commit-log/unsaved-copy.ts'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import type { ConsumeQueueTable } from '../consume-queue/consume-queue-table.ts'
import type { QueueEntry } from '../consume-queue/queue-entry.ts'
import type { TagsCode } from '../consume-queue/tags-code.ts'
import { type ProducerMarkListener, QueueGapError, Redispatch } from '../dispatch/redispatch.ts'
import type { Range } from '../files/range-set.ts'
import type { IndexService } from '../index/index-service.ts'
import { checkDevice, makeDurable } from './make-durable.ts'
import type { Positions } from './recovery-positions.ts'
import type { DamagedPlace } from './settled-damage.ts'
import { startGapRule } from './start-gap-rule.ts'

/** Maximum records and bytes per recovery step. The count is low, because each record may have to open its queue. */
const STEP_RECORDS = 64
const STEP_BYTES = 1024 * 1024

/** Result of the recovery at a start. */
export interface RecoveryReport {
  readonly wasCleanStop: boolean
  /** Whether the last process has stopped with all confirmed data durable, with or without a last checkpoint. */
  readonly wasSynced: boolean
  /** Offset from which on records were checked and dispatched again. */
  readonly scannedFrom: number
  readonly scannedRecords: number
  /** End of the log. */
  readonly end: number
  readonly cut: CutReport | undefined
  /** Number of damaged parts of the log that were skipped. The messages after them are kept. */
  readonly gapCount: number
  /** Maximum number of lost messages: in the damaged parts, in the part that was cut off, and in a missing end. */
  readonly lostCountMax: number
  /** Whether queues lacked entries, so that all were rebuilt from the whole log. */
  readonly wereQueuesRebuilt: boolean
}

export interface RecoveryParts {
  readonly disk: Disk
  readonly clock: Clock
  readonly logger: Logger
  readonly log: CommitLog
  readonly damage: LogDamage
  readonly queues: ConsumeQueueTable
  readonly index: IndexService | undefined
  readonly tagsCode: TagsCode
  readonly onMark: ProducerMarkListener
  /** The positions of the last checkpoint, if they are readable and fit the log. */
  readonly positions: Positions | undefined
  /** Whether the checkpoint positions are outdated, because the saved queue ends show later records. */
  readonly arePositionsOld: boolean
  /** End of the log at the deletion of each deleted topic. */
  readonly deletedTopics: ReadonlyMap<string, number>
  /** End of the log according to the last checkpoint, even if that checkpoint does not fit the log. */
  readonly savedEnd: number
  /** End of missing log files that only the queue entries reveal, and that other replicas may have; otherwise 0. */
  readonly missingEnd: number
  /** Whether the last process stopped cleanly, that is without an `abort` file. */
  readonly wasCleanStop: boolean
  /** Whether the last process stopped with all confirmed data durable. */
  readonly wasSynced: boolean
  /** Whether a power loss may have torn the last writes. */
  readonly mayBeTorn: boolean
  /** Marker file for a failed datasync of the last process: the disk may lack data that the files seem to have. */
  readonly mark: SyncFailureMark
  readonly copy: UnsavedCopy
  /** Forces a rebuild of the queues from the whole log. A rebuild also keeps valid records after a torn one. */
  readonly isRebuild: boolean
  /** Log offset at which recovery must truncate the log, if any. */
  readonly endsAt: number | undefined
  /** Log offset up to which a Raft group has committed the log. Recovery reads no further. */
  readonly committedEnd?: number | undefined
  /** Log offsets of records whose queue or queue offset belongs to another record. */
  readonly misplaced: ReadonlySet<number>
  /** Called for each record whose header is clearly damaged, because it claims a wrong queue or queue offset. */
  readonly onDisputed: (record: Range) => void
  /** Called by a rebuild with all damaged log ranges, to save them as known and accepted damage. */
  readonly settle: (places: readonly DamagedPlace[]) => void
  /** Folder for copies of data that is cut off. */
  readonly cutDir: string
  /** Sets the end of the log up to which queues may point during recovery, and the last record before it. */
  readonly confirm: (end: number, last: { storeMs: number; recordAt: number }) => void
  /** Whether queues have lost their files. */
  readonly areQueuesMissing: boolean
  /**
   * Called before queues are rebuilt from the whole log. If that is interrupted, the next start
   * must not use saved data about them.
   */
  readonly onQueuesLost: () => void
  /** Called for each queue after a log truncation, with the first entry that was removed from it. */
  readonly onCut: (queue: ConsumeQueue, first: QueueEntry | undefined) => void
}

interface Scan {
  readonly from: number
  readonly walk: LogWalk
  /** Whether the log scan stopped because it reached the end of what the Raft group has committed. */
  readonly isAtLimit: boolean
  readonly redo: Redispatch
  readonly gaps: readonly LogGap[]
  /** Number of skipped ranges that are valid-looking records with a wrong queue or queue offset. */
  readonly strayCount: number
}

/**
 * Makes log, queues and index consistent after any kind of stop (docs/protocol/storage.md#recovery,
 * rules R1 to R5). The log is authoritative: from the last position known to be durable everywhere,
 * each record is checked and dispatched again, and replaces what queues already have of it.
 *
 * Damaged records are skipped if whole ones follow. The log ends where no whole record follows; the
 * rest is copied, reported and zeroed. Recovering twice, or interrupting a recovery, leads to the
 * same state. Only the log is durable when this returns; everything else is with the next
 * checkpoint.
 */
export function* recover(parts: RecoveryParts): Steps<RecoveryReport> {
  const { log, positions, index, wasCleanStop } = parts
  const from = firstOffset(parts)
  if (!wasCleanStop || parts.mark.isSet) makeDurable({ ...parts, files: log.files }, from)
  // A log that was closed cleanly is complete, so the copy of unsynced bytes is not needed.
  else parts.copy.remove()
  if (parts.endsAt !== undefined) cutAt(parts, parts.endsAt)
  index?.open(positions?.index, !wasCleanStop)
  const limit = scanLimitOf(parts, from)
  let scan = parts.areQueuesMissing || parts.isRebuild ? undefined : yield* dispatchFrom(parts, from, limit)
  const wereQueuesRebuilt = scan === undefined
  if (!scan) {
    // Report the rebuild, but keep entries that match the log: only they have the offsets of expired messages.
    parts.onQueuesLost()
    scan = (yield* dispatchFrom(parts, log.files.firstOffset, limit)) as Scan
  }
  const { walk, redo, gaps } = scan
  if (!wasCleanStop && positions) yield* checkDevice({ ...parts, files: log.files }, from, walk.end)
  for (const gap of gaps) backUpDamagedRange(parts, gap)
  if (parts.isRebuild) parts.settle(gaps)
  const cut = yield* endLog(parts, scan)
  const storeMs = Math.max(redo.lastStoreMs, positions?.lastStoreTimestampMs ?? 0)
  const recordAt = redo.lastRecordAt >= 0 ? redo.lastRecordAt : (positions?.lastRecordAt ?? -1)
  parts.confirm(walk.end, { storeMs, recordAt })
  const goneBytes = Math.max(parts.savedEnd - walk.end, 0)
  const lostBytes = gaps.reduce((sum, gap) => sum + gap.end - gap.from, goneBytes + (cut?.bytes ?? 0))
  return {
    wasCleanStop,
    wasSynced: parts.wasSynced,
    scannedFrom: scan.from,
    scannedRecords: walk.recordCount - scan.strayCount,
    end: walk.end,
    cut,
    wereQueuesRebuilt,
    gapCount: gaps.length,
    lostCountMax: Math.floor(lostBytes / parts.queues.offsetBytesMin),
  }
}

/**
 * Replaces everything from an offset on with zeros, durably: otherwise old messages would be valid
 * again if the machine lost power after new ones were confirmed in their place.
 */
function cutAt({ copy, log: { files } }: RecoveryParts, end: number): void {
  files.truncate(end)
  if (files.has(end)) files.datasyncSync(files.startOf(end))
  files.syncNames()
  copy.remove()
}

/** Log offset at which recovery stops reading. Never before `from`, because a checkpoint has only committed records. */
function scanLimitOf({ committedEnd = Number.POSITIVE_INFINITY }: RecoveryParts, from: number): number {
  return Math.max(committedEnd, from)
}

/** Minimum end of the log. For a Raft member it includes all committed messages, since others can repair them. */
function knownEndOf({ committedEnd = 0, damage, log, missingEnd }: RecoveryParts): number {
  return Math.max(damage.hasReplicas() && log.files.has(committedEnd - 1) ? committedEnd : 0, missingEnd)
}

/** Offset of the first record that may be missing in a queue or the index. */
function firstOffset(parts: RecoveryParts): number {
  const { files } = parts.log
  const { positions } = parts
  if (positions) return Math.max(positions.dispatched, files.firstOffset)
  if (!parts.wasCleanStop || parts.queues.folders.topicsOnDisk().length === 0) return files.firstOffset
  // RocketMQ closed the store, so everything is dispatched. Check the last three files, as RocketMQ itself does.
  return files.starts.at(-3) ?? files.firstOffset
}

/**
 * Dispatches all records from `from` to the end of the log, or to `limit`, again.
 * @returns undefined when a queue lacks entries of earlier records
 */
function* dispatchFrom(parts: RecoveryParts, from: number, limit: number): Steps<Scan | undefined> {
  const { log, index, deletedTopics, misplaced } = parts
  const redo = new Redispatch(parts)
  if (index) yield* indexUpTo(parts, index, from)
  const indexedEnd = index?.nextOffset ?? 0
  // Until the records are checked, queues may point to any part of the log.
  log.open(log.files.endOffset, log.files.endOffset)
  parts.confirm(log.files.endOffset, { storeMs: 0, recordAt: -1 })
  const gaps: LogGap[] = []
  const { fileBytes, firstOffset } = log.files
  const isWholeLog = from === firstOffset
  const knowsDeletions = !isWholeLog && parts.positions?.isWriter === true
  const rules = { isWholeLog, knowsDeletions, deletedTopics, gaps, fileBytes, misplaced }
  const rule = startGapRule(
    {
      ...parts,
      files: log.files,
      knownEnd: knownEndOf(parts),
      mayBeTorn: parts.mayBeTorn && !parts.isRebuild,
    },
    from,
    (gap) => {
      // The damaged record keeps its offset in its queue, and consumers skip it.
      if (gap.record) redo.damaged(gap.record, rules)
      if (parts.damage.hasReplicas()) parts.damage.add(gap)
      gaps.push({ ...gap, record: undefined })
    },
  )
  const walk = new LogWalk(log.files, from, rule)
  let strays: readonly LogGap[]
  try {
    yield* forEachRecord(walk, limit, (record) => {
      redo.queue(record, rules)
      if (index && record.physicalOffset >= indexedEnd) indexRecord(index, redo, record)
    })
    strays = redo.finish(rules)
  } catch (error) {
    if (!(error instanceof QueueGapError)) throw error
    parts.logger.warn({ reason: error.message }, 'queues lack entries; rebuilding them from the whole log')
    return undefined
  }
  for (const record of redo.disputed) parts.onDisputed(record)
  walk.end = Math.min(walk.end, limit)
  const isAtLimit = walk.end === limit
  return { from, walk, isAtLimit, redo, gaps: [...gaps, ...strays], strayCount: strays.length }
}

/** Copies a damaged part of the log. The original stays in place until its file expires. */
function backUpDamagedRange(parts: RecoveryParts, { from, end, reason }: LogGap): void {
  // No copy is needed if the range is on the damage list, because a replica repairs it.
  if (parts.damage.overlaps(from, end)) return
  const copiedTo = copyDamagedRange({ ...parts, files: parts.log.files, dir: parts.cutDir }, from, end)
  parts.logger.error({ from, end, reason, copiedTo }, 'skipped a damaged part of the log')
}

/** Truncates the log where the scan found its last valid record, and reports what was removed. */
function* endLog(parts: RecoveryParts, { gaps, isAtLimit, walk }: Scan): Steps<CutReport | undefined> {
  const { log, queues, logger } = parts
  const { files } = log
  const { end } = walk
  // After a clean stop there are only zeros after the end, which need not be read.
  const isSure = parts.wasCleanStop && !parts.arePositionsOld && !walk.isBad
  const cut =
    isSure || isAtLimit ? undefined : copyTail({ ...parts, files, dir: parts.cutDir }, end, walk.reason)
  if (cut) {
    logger.error(
      cut,
      'the log was cut at its first damaged record. The rest was copied; ternmq store restore restores whole messages from it',
    )
    for (const path of files.truncate(end))
      logger.warn({ path, end }, 'log file deleted: it was after the cut')
    if (files.has(end)) files.datasyncSync(files.startOf(end))
  }
  log.open(end, end)
  // Index the log again only after a truncation or damage. Otherwise the scan has already indexed everything.
  if (parts.index && (parts.index.cutAfter(end) || gaps.length > 0)) yield* indexUpTo(parts, parts.index, end)
  if (cut || parts.endsAt !== undefined) {
    // Truncate every queue now. RocketMQ would accept stale entries once the log has grown past their offsets.
    yield* openAllQueues(queues)
    for (const queue of queues.open()) {
      parts.onCut(queue, queue.cutAfter(end))
      queues.markDirty(queue)
      yield
    }
  }
  return cut
}

/** Opens all queues that have a folder. */
function* openAllQueues(queues: ConsumeQueueTable): Steps {
  for (const topic of queues.folders.topicsOnDisk()) {
    for (const queueId of queues.folders.queueIdsOnDisk(topic)) {
      queues.existing(topic, queueId)
      yield
    }
  }
}

/** Indexes the messages before `end` that are missing in the index. */
function* indexUpTo(parts: RecoveryParts, index: IndexService, end: number): Steps {
  const { files } = parts.log
  const indexedEnd = index.nextOffset
  if (indexedEnd >= end) return
  const redo = new Redispatch(parts)
  const rule = skipAllGaps(end, (gap) => {
    const { damage } = parts
    // Request no repair of a range known to be lost: it can reach into an intact block, and would repeat forever.
    if (gap.end <= indexedEnd || !damage.hasReplicas() || damage.lost.overlaps(gap.from, gap.end)) return
    damage.add(gap)
    // Make the repair mandatory, because only a mandatory repair indexes the repaired records.
    if (damage.waiting.overlaps(gap.from, gap.end)) damage.requireRepair()
  })
  const walk = new LogWalk(files, Math.max(files.startOf(indexedEnd), files.firstOffset), rule)
  yield* forEachRecord(walk, end, (record) => {
    if (record.physicalOffset >= indexedEnd) indexRecord(index, redo, record)
  })
}

/** Calls `act` for each record that begins before `end`. */
function* forEachRecord(walk: LogWalk, end: number, act: (record: RecordScan) => void): Steps {
  const step = (): boolean => {
    const stepEnd = walk.end + STEP_BYTES
    for (let count = 0; count < STEP_RECORDS && walk.end < stepEnd; count++) {
      if (walk.end >= end || !walk.next() || walk.record.physicalOffset >= end) return false
      act(walk.record)
    }
    return true
  }
  while (step()) yield
}

function indexRecord(index: IndexService, redo: Redispatch, record: RecordScan): void {
  const { hashes, count } = redo.keysOf(record)
  index.put(hashes, 0, count, record.physicalOffset, record.storeTimestampMs)
}
