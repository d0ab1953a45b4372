import { bootMarkOf } from '../../base/boot-mark.ts'
import type { Host } from '../../base/host.ts'
import type { Steps } from '../../base/steps.ts'
import { FIRST_LEVEL, type GroupFeatures } from '../../protocol/model/group-features.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import type { AppendPipeline } from '../append/append-pipeline.ts'
import type { LogChecksums } from '../checksums/log-checksums.ts'
import type { CommitLog } from '../commit-log/commit-log.ts'
import { CUT_FOLDER } from '../commit-log/cut-tail.ts'
import type { LogDamage } from '../commit-log/log-damage.ts'
import type { LogHoles } from '../commit-log/log-holes.ts'
import type { UnsavedCopy } from '../commit-log/unsaved-copy.ts'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import type { ConsumeQueueTable } from '../consume-queue/consume-queue-table.ts'
import { QUEUE_ENDS_FILE, QueueEnds } from '../consume-queue/queue-ends.ts'
import type { QueueEntry } from '../consume-queue/queue-entry.ts'
import { adoptQueueFileSize } from '../consume-queue/queue-file-size.ts'
import type { TagsCode } from '../consume-queue/tags-code.ts'
import { orIfUnreadable } from '../consume-queue/unreadable-queues.ts'
import { NONE_MISPLACED, type ProducerMarkListener } from '../dispatch/redispatch.ts'
import type { Range } from '../files/range-set.ts'
import type { IndexService } from '../index/index-service.ts'
import { deletesForSpace } from '../retention/retention-plan.ts'
import { SEGMENTS } from '../segments/segment-files.ts'
import type { Segments } from '../segments/segments.ts'
import type { StoreSettings } from '../store-settings.ts'
import type { AbortFile } from './abort-file.ts'
import { hasBatchMark } from './batch-mark.ts'
import { type CheckpointWriter, NOTHING_DISPATCHED } from './checkpoint-writer.ts'
import { foreignBatchQueues } from './foreign-batch-queues.ts'
import type { LogGuard } from './log-guard.ts'
import type { LostLog } from './lost-log.ts'
import { loadReplicaLog, mayFetchFiles } from './missing-log.ts'
import { type RecoveryReport, recover } from './recovery.ts'
import type { Positions } from './recovery-positions.ts'
import { restoreSealedEnds } from './sealed-ends.ts'
import { SETTLED_DAMAGE_FILE } from './settled-damage.ts'

interface Parts {
  readonly host: Host
  readonly settings: StoreSettings
  readonly log: CommitLog
  readonly segments: Segments
  readonly checksums: LogChecksums
  readonly holes: LogHoles
  readonly damage: LogDamage
  readonly logGuard: LogGuard
  readonly unsaved: UnsavedCopy
  readonly queues: ConsumeQueueTable
  readonly index: IndexService | undefined
  readonly tagsCode: TagsCode
  readonly pipeline: AppendPipeline
  readonly checkpointer: CheckpointWriter
  readonly abort: AbortFile
  readonly onMark: ProducerMarkListener
  readonly watchedTopics: () => Steps<ReadonlySet<string>> | undefined
}

/** Reads what the last process has left in a store's folder, and recovers the store from it. */
export class StoreStart {
  /** Whether the log is being dispatched again after a crash, so that queue files may be short, damaged or missing. */
  isRecovering = false
  readonly #parts: Parts

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Whether the store opens with missing parts of its log, because other replicas may have them. */
  get isFetching(): boolean {
    const { damage, host, settings } = this.#parts
    return damage.hasReplicas() && mayFetchFiles(host.disk, settings)
  }

  *recover(lostLog: LostLog | undefined, features: GroupFeatures = FIRST_LEVEL): Steps<RecoveryReport> {
    const { abort, checkpointer, host, log, pipeline, queues, settings } = this.#parts
    const { disk, clock, log: logger } = host
    const { endsAt, rootDir } = settings
    queues.hasBatches = hasBatchMark(disk, rootDir, features.used)
    // A requested truncation (`endsAt`) is handled like a crash: the end of the log is checked and removed.
    const wasCleanStop = !abort.isThere && endsAt === undefined
    const wasSynced = wasCleanStop || (abort.isMarkedSynced && endsAt === undefined)
    const { mayBeTorn } = abort
    abort.write(settings.processId, !mayBeTorn)
    const missingEnd = this.#missingEnd(lostLog)
    const noted = this.#loadLog(wasCleanStop, lostLog, features)
    const writtenEnd = this.#writtenEnd(noted, mayBeTorn)
    const positions = this.#isLogEndDamaged(noted) ? noted : checkpointer.validPositions(noted)
    checkpointer.checkpointedOffset = positions?.dispatched ?? 0
    yield* this.#parts.checksums.checkRanges(settings.committedRanges)
    yield
    // Look for RocketMQ's batch queues if there is no checkpoint, or one at 0 from an interrupted rebuild.
    const foreign = positions?.dispatched || log.files.isEmpty ? [] : foreignBatchQueues(disk, rootDir)
    queues.hasBatches ||= foreign.length > 0
    const areQueuesMissing = yield* this.#loadQueues(wasCleanStop, positions, foreign.length > 0)
    yield
    const shortQueues: ConsumeQueue[] = []
    const report = yield* recover({
      ...this.#parts,
      disk,
      clock,
      logger,
      wasCleanStop,
      wasSynced,
      mayBeTorn,
      positions,
      areQueuesMissing,
      endsAt,
      missingEnd,
      arePositionsOld: checkpointer.queueEnds.reaches(checkpointer.checkpointedOffset),
      savedEnd: noted?.dispatched ?? 0,
      deletedTopics: checkpointer.inventory.deletedTopics,
      mark: checkpointer.mark,
      copy: this.#parts.unsaved,
      cutDir: CUT_FOLDER.pathIn(rootDir),
      isRebuild: settings.isRebuild ?? false,
      committedEnd: settings.committedEnd,
      misplaced: settings.misplaced ?? NONE_MISPLACED,
      onDisputed: (record) => this.#requestRepair(record),
      settle: (places) => places.length > 0 && SETTLED_DAMAGE_FILE.in(disk, rootDir).replaceSync(places),
      confirm: (end, last) => {
        pipeline.confirmedEnd = end
        pipeline.confirmedMs = last.storeMs
        pipeline.confirmedRecordAt = last.recordAt
      },
      onQueuesLost: () => checkpointer.queuesLost(positions),
      onCut: (queue, first) => {
        if (this.#lacksCutEntries(queue, first)) shortQueues.push(queue)
      },
    })
    yield* this.#restoreExpiredEnds()
    this.#keepRocketMqBatchQueueEnds(foreign)
    this.#finishTopicRestore(features.used)
    checkpointer.recovered(report.wereQueuesRebuilt ? checkpointer.readPositions() : positions)
    this.isRecovering = false
    this.#updateDamageState(report, report.end < writtenEnd || this.#wasLogLonger(report, noted))
    this.#completeQueues(report, shortQueues)
    yield* restoreSealedEnds(this.#parts)
    if (mayBeTorn) this.#renewBootMark()
    return report
  }

  /** Requests the repair of a record with a suspect header, so that it does not get new checksums as if intact. */
  #requestRepair(record: Range): void {
    const { checksums, damage } = this.#parts
    if (damage.hasReplicas() && !checksums.isProven(record)) damage.markSuspect(record)
  }

  /** Called once wrongly deleted topics are rebuilt. Their records in segments must still be copied from a replica. */
  #finishTopicRestore(usedFeatures: readonly string[]): void {
    const { damage } = this.#parts
    if (damage.undeleted.length === 0) return
    damage.undeleted = []
    damage.sorted.isIncomplete ||= usedFeatures.includes(SEGMENTS.name)
    damage.tryToSave()
  }

  /** Keeps the ends of RocketMQ's batch queues whose records have all expired. */
  #keepRocketMqBatchQueueEnds(foreign: ReturnType<typeof foreignBatchQueues>): void {
    const { checkpointer, log, queues } = this.#parts
    const { inventory } = checkpointer
    for (const { queueId, topic, ...end } of foreign)
      if (end.lastRecordAt < log.minOffset && !inventory.deletedTopics.has(topic))
        queues.continueAt(queues.queue(queues.topic(topic), queueId), end)
  }

  #completeQueues(report: RecoveryReport, shortQueues: readonly ConsumeQueue[]): void {
    const { checkpointer, queues } = this.#parts
    const { inventory } = checkpointer
    if (!report.wereQueuesRebuilt)
      for (const queue of shortQueues)
        queue.completeBetween(inventory.deletedTopics.get(queue.topic) ?? 0, report.scannedFrom)
    for (const queue of queues.open()) queue.completeBefore(report.scannedFrom)
  }

  /**
   * Extends a queue to this offset if recovery has found damage that may have removed the messages
   * before it: consumers have already passed them.
   */
  extendQueueTo({ queueId, topic }: TopicQueue, queueOffset: number, lostMax: number): void {
    const { host, queues } = this.#parts
    const known = lostMax > 0 ? queues.existing(topic, queueId) : undefined
    const lost = queueOffset - (known?.maxOffset ?? 0)
    if (lost <= 0 || lost > lostMax) return
    const queue = known ?? queues.queue(queues.topic(topic), queueId)
    queue.extendTo(queueOffset)
    queues.markDirty(queue)
    host.log.warn(
      { topic, queueId, queueOffset, lost },
      'the last messages of a queue are lost; it continues after those that were consumed',
    )
  }

  /** Writes the current boot id to the `abort` file, unless the next start must still detect an earlier power loss. */
  #renewBootMark(): void {
    const { abort, damage, host, settings } = this.#parts
    if (damage.startsWithOpenEnd && !damage.isSaved) return
    if (bootMarkOf(host) !== '') abort.write(settings.processId, true)
  }

  *#restoreExpiredEnds(): Steps {
    const { checkpointer, queues } = this.#parts
    // The scan has opened only the queues that have records in the log, so open the expired ones here.
    for (const { topic, queueId } of checkpointer.inventory.lost) {
      if (!checkpointer.hasExpired(topic, queueId)) continue
      orIfUnreadable(undefined, () => queues.queue(queues.topic(topic), queueId))
      yield
    }
    for (const queue of queues.open()) queues.restoreExpiredEnd(queue)
  }

  #loadQueueEnds(positions: Positions): void {
    const { checkpointer, host, log } = this.#parts
    checkpointer.queueEnds.load(host.log, checkpointer.inventory)
    // Drop the expired queue ends that an older release saved: they may be of a topic that it has since deleted.
    if (isOfOlderRelease(positions)) checkpointer.queueEnds.forgetBefore(log.minOffset)
  }

  /** End of missing log files that only the queue entries reveal, and that other replicas may have; otherwise 0. */
  #missingEnd(lostLog: LostLog | undefined): number {
    return lostLog && !this.#parts.settings.acceptsLostLog ? lostLog.end : 0
  }

  #isLogEndDamaged(noted: Positions | undefined): boolean {
    const { damage, log } = this.#parts
    const end = noted?.dispatched ?? 0
    return log.files.has(end - 1) && damage.overlaps(end - 1, end)
  }

  /** Whether a queue had no entries for the truncated records. It may then lack earlier entries too. */
  #lacksCutEntries(queue: ConsumeQueue, first: QueueEntry | undefined): boolean {
    const { checkpointer, log } = this.#parts
    const saved = checkpointer.queueEnds.beforeCut(queue.topic, queue.queueId)
    if (!saved || saved.lastRecordAt < log.end || saved.queueOffset <= queue.maxOffset) return false
    return !first || first.physicalOffset > saved.lastRecordAt
  }

  /** Whether this is a master or slave, which has no Raft commit offset to show where its log ends. */
  get #mustFindLogEnd(): boolean {
    const { damage, log, settings } = this.#parts
    const isEndGiven = settings.endsAt !== undefined || settings.committedEnd !== undefined
    return !isEndGiven && !log.files.isEmpty && damage.hasReplicas()
  }

  /**
   * Log end according to the saved checksums; 0 if unusable after a power loss, or a truncation by an older release.
   */
  #writtenEnd(noted: Positions | undefined, mayBeTorn: boolean): number {
    if (mayBeTorn || !this.#mustFindLogEnd || (noted && isOfOlderRelease(noted))) return 0
    return this.#parts.logGuard.checksummedEnd()
  }

  /** Whether the checkpoint is lost or outdated, and the saved queue ends show that the log was once longer. */
  #wasLogLonger({ end, wasCleanStop }: RecoveryReport, noted: Positions | undefined): boolean {
    const { checkpointer, host, settings } = this.#parts
    if (!this.#mustFindLogEnd) return false
    if (noted) return wasCleanStop && noted.dispatched < end && checkpointer.queueEnds.reaches(end)
    // Load the saved queue ends here, because the queues load them only if there is a valid checkpoint.
    const ends = new QueueEnds(host.disk, QUEUE_ENDS_FILE.pathIn(settings.rootDir))
    ends.load(host.log, checkpointer.inventory)
    return ends.reaches(end)
  }

  #updateDamageState(report: RecoveryReport, wasLonger: boolean): void {
    const { cut, end, scannedFrom, wasCleanStop } = report
    const { damage } = this.#parts
    damage.trim()
    if (!wasCleanStop && damage.waiting.overlaps(end - 1, end)) damage.isEndOpen = true
    // A clean stop leaves no torn record, so a truncation after one means that the end of the log was lost.
    const isShort = (wasCleanStop && cut) || wasLonger
    if (damage.startsWithOpenEnd || (isShort && this.isFetching)) {
      damage.isEndOpen = true
      damage.tryToSave()
    }
    if (damage.waiting.overlaps(scannedFrom - 1, end)) damage.requireRepair()
  }

  /** Loads and checks the log files. @returns the positions that the last process has saved */
  #loadLog(
    wasCleanStop: boolean,
    lostLog: LostLog | undefined,
    features: GroupFeatures,
  ): Positions | undefined {
    const { abort, checkpointer, damage, holes, host, log, logGuard, settings } = this.#parts
    const missingEnd = this.#missingEnd(lostLog)
    let noted = checkpointer.readPositions()
    try {
      const repairsFrom = wasCleanStop ? undefined : noted?.dispatched
      damage.load()
      if (this.isFetching)
        loadReplicaLog(
          {
            disk: host.disk,
            settings,
            files: log.files,
            holes,
            damage,
            missingEnd,
            deletesForSpace: deletesForSpace(settings.retention, features),
          },
          noted,
          repairsFrom,
        )
      else holes.load(repairsFrom, settings.acceptsHole || settings.acceptsLostLog)
      if (!damage.isEndOpen && !this.#isLogEndDamaged(noted)) logGuard.checkQueues(noted)
    } catch (error) {
      // Remove the new `abort` file: this start has changed nothing, so the next one must still see a clean stop.
      if (wasCleanStop) abort.remove()
      throw error
    }
    // Even a clean stop syncs only the files with confirmed messages, so later file names may not be durable.
    log.files.markNamesUnsyncedFrom(noted?.dispatched ?? 0)
    if (lostLog && settings.acceptsLostLog) noted = logGuard.continueAfter(lostLog, noted)
    // Save positions now. If the recovery of a RocketMQ store is interrupted after it has deleted the last files, they
    // show the next start that no file is missing.
    if (!noted && !log.files.isEmpty) checkpointer.replacePositions(NOTHING_DISPATCHED)
    return noted
  }

  /** Loads the queue inventory and the saved queue ends. @returns whether queues have lost their files */
  *#loadQueues(
    wasCleanStop: boolean,
    positions: Positions | undefined,
    hasForeignQueues: boolean,
  ): Steps<boolean> {
    const { checkpointer, host, queues, settings } = this.#parts
    const { disk, log } = host
    const { inventory } = checkpointer
    yield* inventory.load(queues, !wasCleanStop)
    yield
    adoptQueueFileSize({ disk, log, rootDir: settings.rootDir }, queues, settings.consumeQueueFileBytes)
    if (settings.isRebuild) queues.removal.deleteUnreadable(log)
    if (positions) this.#loadQueueEnds(positions)
    const finding = wasCleanStop ? this.#parts.watchedTopics() : undefined
    const watched = finding && (yield* finding)
    const { undeleted } = this.#parts.damage
    // Rebuild wrongly deleted topics from scratch: messages replicated since have started their queues in the middle.
    for (const topic of undeleted) queues.deleteTopic(topic)
    const hasLostFiles = yield* checkpointer.areQueuesMissing((topic) => watched?.has(topic) ?? !wasCleanStop)
    const areQueuesMissing = hasLostFiles || hasForeignQueues || undeleted.length > 0
    if (settings.endsAt !== undefined) checkpointer.queueEnds.forgetFrom(settings.endsAt)
    this.isRecovering = !wasCleanStop || areQueuesMissing
    for (const [topic, offset] of inventory.deletedTopics) {
      queues.removal.deleteOlder(topic, offset)
      yield
    }
    return areQueuesMissing
  }
}

function isOfOlderRelease({ dispatched, logStart }: Positions): boolean {
  return dispatched > 0 && logStart === undefined
}
