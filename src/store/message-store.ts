import { MqError, messageOf } from '../base/errors.ts'
import type { DiskLock, DiskSpace } from '../base/host.ts'
import { LOCK_FILE } from '../base/locked-disk.ts'
import { unlessRemote } from '../base/not-loaded.ts'
import { runToEnd, type Steps } from '../base/steps.ts'
import type { AppendPipeline } from './append/append-pipeline.ts'
import { type Durability, durabilityFor } from './append/durability.ts'
import type { SpaceLeft } from './append/intake.ts'
import type { MessageDraft } from './append/message-draft.ts'
import type { AppendWaiter } from './append/pending-appends.ts'
import type { StagedRecords, StagedSize } from './append/staged-records.ts'
import { succeedsWithin } from './closing-work.ts'
import type { ConsumeQueue } from './consume-queue/consume-queue.ts'
import type { TopicQueues } from './consume-queue/consume-queue-table.ts'
import type { EntryFields } from './consume-queue/queue-entry.ts'
import { ExpiredQueues } from './copy/expired-queues.ts'
import { LogCopier } from './copy/log-copier.ts'
import { LogFollower } from './copy/log-follower.ts'
import { openingSegments } from './copy/replica-segments.ts'
import { makeStoreDirs } from './files/store-dirs.ts'
import type { MessageReader } from './read/message-reader.ts'
import { countLimits } from './read/queue-records.ts'
import type { CheckpointWriter } from './recovery/checkpoint-writer.ts'
import type { RecoveryReport } from './recovery/recovery.ts'
import { POSITIONS_FILE } from './recovery/recovery-positions.ts'
import { salvagingSegments } from './recovery/segment-salvage.ts'
import { SETTLED_DAMAGE_FILE } from './recovery/settled-damage.ts'
import type { DueStep } from './retention/disk-watch.ts'
import type { ReserveFile } from './retention/reserve-file.ts'
import { logSpaceOf, reservedMsOf } from './retention/retention-plan.ts'
import { checkStoreFormat } from './store-format.ts'
import { StoreParts } from './store-parts.ts'

/**
 * Maximum duration of the last checkpoint: a longer one would delay the stop, and a start with
 * recovery takes no longer.
 */
const LAST_CHECKPOINT_MS_MAX = 1500
const PATIENT_CLOSE_MS = 600_000

/** Warning for a store time ahead of the clock, because store times never decrease. */
const AHEAD_TEXT =
  'the store has messages from the future, so that new ones also get such times. If the clock is wrong now, correct it. If it was wrong ' +
  'when they were stored, delays are right, but searches by time are not; run ternmq doctor for advice'

/** The store of one broker: its start, its operations and its stop. */
export class MessageStore extends StoreParts {
  /** Set if the store is closed before its broker has begun. The next start must still know of a crash. */
  isUnused = false
  /** End of the messages that are as durable on this machine as the flush mode requires. */
  storedEnd = 0
  /** Result of the recovery at the start. Set by `open`. */
  recovery: RecoveryReport | undefined
  #durability: Durability | undefined
  #lock: DiskLock | undefined
  #closing: Promise<void> | undefined

  /**
   * Locks the store's folder, recovers the store and starts it.
   * @throws MqError storeLocked, storeTooNew, storeUnreadable; the disk's error
   */
  open(): RecoveryReport {
    return runToEnd(this.opening())
  }

  /**
   * Like `open`, in steps. If they are given up, the folder is as after a kill, and unlocked.
   * @param ownerSteps run after the recovery, before retention and other periodic work begin
   */
  *opening(ownerSteps?: Steps): Steps<RecoveryReport> {
    const { disk, log: logger } = this.host
    const { rootDir } = this.settings
    const format = checkStoreFormat(this.host, rootDir)
    if (this.settings.endsAt !== undefined) this.checkpointer.goBackTo(this.settings.endsAt)
    const lostLog = this.logGuard.check(this.start.isFetching)
    makeStoreDirs(this.host, this.settings, !this.abort.isThere && POSITIONS_FILE.existsIn(disk, rootDir))
    this.#lock = disk.lockSync(LOCK_FILE.pathIn(rootDir))
    try {
      this.watch.prepareStart()
      const hasLostSegments = yield* openingSegments(this.host, this)
      const report = yield* this.start.recover(lostLog, format)
      if (hasLostSegments) yield* salvagingSegments(this.host, this)
      this.damaged.settled = SETTLED_DAMAGE_FILE.in(disk, rootDir).read() ?? []
      yield* this.checksums.open(report.scannedFrom, this.settings.committedEnd === undefined)
      this.watch.finishRecovery()
      this.features.open(format, this.log.end)
      this.logGuard.noteFolders()
      if (ownerSteps) yield* ownerSteps
      this.recovery = report
    } finally {
      if (!this.recovery) this.#releaseAll()
    }
    const { cut: _, ...summary } = this.recovery
    logger.info(summary, 'store opened')
    this.#durability = this.#makeDurability()
    this.storedEnd = this.confirmedEnd
    this.pipeline.open(this.#durability, this.copyRule)
    const aheadMs = this.time.reportedAheadMs
    if (aheadMs !== undefined) logger.warn({ aheadMs }, AHEAD_TEXT)
    this.checkpointer.start()
    this.retention.start()
    this.catchUp?.start()
    this.scrubber.start()
    this.watch.start()
    return this.recovery
  }

  /**
   * Returns the queues of a topic.
   * @throws MqError invalidParameter when the name is not a valid folder name
   */
  topic(topic: string): TopicQueues {
    return this.queues.topic(topic)
  }

  /** Whether `open` has succeeded, and `close` was not called. */
  get isOpen(): boolean {
    return this.#durability !== undefined && !this.#closing
  }

  /** See `CheckpointWriter.failure`. */
  get checkpointFailure(): CheckpointWriter['failure'] {
    return this.checkpointer.failure
  }

  /** Confirms everything before `position`; for `copyRule`. */
  confirm(position: number): void {
    this.pipeline.confirm(position)
  }

  /**
   * Confirms everything before `position` although not enough slaves have it, and tells the
   * producers so; for `copyRule`.
   */
  confirmUncopied(position: number): void {
    this.pipeline.answerUnconfirmed(position, 'replicaTimeout')
    this.pipeline.confirm(position)
  }

  /** Like `confirmUncopied`, but consumers get the messages only after `confirm`. */
  answerUncopied(position: number): void {
    this.pipeline.answerUnconfirmed(position, 'replicaTimeout')
  }

  /** See `AppendPipeline.groupRefusal`. @param space given if the reason is about disks */
  refuseForGroup(reason: string | undefined, space?: SpaceLeft): void {
    this.pipeline.groupRefusal = reason && reason + (space ? this.retention.advice : '')
    this.intake.groupSpace = space
  }

  /** See `AppendPipeline.copied`. */
  get copied(): AppendPipeline['copied'] {
    return this.pipeline.copied
  }

  /** Log offset of the last confirmed record; -1 when there is none. */
  get lastRecordAt(): number {
    return this.pipeline.confirmedRecordAt
  }

  /** From now on, only `LogCopier` can append. */
  refuseOwn(): void {
    this.pipeline.isCopy = true
  }

  /** Why `LogCopier` takes nothing. On a full disk it continues if only later records can free space. */
  get copyRefusal(): string | undefined {
    return this.hasSpareSpace && this.keeper?.needsSpareSpace ? undefined : this.refusal
  }

  /** Continues this log with that of another machine. From now on, nothing else can be appended. */
  copyLog(): LogCopier {
    const { checksums, damage, damaged, log } = this
    this.refuseOwn()
    return new LogCopier({
      ...{ log, checksums, damage },
      pipeline: this.pipeline,
      redispatch: this.redispatch,
      admit: (append) => (this.copyRefusal === this.refusal ? append() : this.intake.despiteFullDisk(append)),
      isDeleted: (record) => this.deletions.isDeleted(record),
      onDamaged: ({ bytes, count, physicalOffset, queueId, queueOffset, reason, topic }) =>
        damaged.note({ topic, queueId, queueOffset, count, physicalOffset, bytes, reason }),
    })
  }

  /** Lets a Raft group decide about the end of the log. */
  followLog(): LogFollower {
    const { log, time } = this
    return new LogFollower({
      log,
      time,
      pipeline: this.pipeline,
      redispatch: this.redispatch,
      intake: this.intake,
      mark: this.checkpointer.mark,
    })
  }

  /** The queues that have no message in the log. */
  get expiredQueues(): ExpiredQueues {
    return new ExpiredQueues({
      store: this,
      logger: this.host.log,
      queues: this.queues,
      clock: this.clock,
      save: () => this.checkpointer.saveQueues(),
    })
  }

  /** Moves the empty log to the offset at which that of another machine begins. */
  beginAt(offset: number): void {
    this.log.open(offset, offset)
    this.pipeline.confirmedEnd = offset
    this.storedEnd = offset
  }

  /** See `LogMender.extendTo`. */
  extendTo(end: number): void {
    this.mender.extendTo(end)
    this.beginAt(end)
  }

  /** See `AppendPipeline.append`. */
  append(draft: MessageDraft, waiter: AppendWaiter | undefined, token: number): number {
    return this.pipeline.append(draft, waiter, token)
  }

  /** See `AppendPipeline.appendAccepted`. */
  appendAccepted(draft: MessageDraft, waiter: AppendWaiter): number {
    return this.pipeline.appendAccepted(draft, waiter, 0)
  }

  /** Like `append`, also above diskSpaceWarningLevelRatio: for a copy that lets old files be deleted. */
  appendToFreeSpace(draft: MessageDraft, waiter: AppendWaiter, token: number): number {
    const append = (): number => this.pipeline.append(draft, waiter, token)
    return this.watch.isOnlyAboveLimit ? this.intake.despiteFullDisk(append) : append()
  }

  /** See `DiskWatch.isOutOfSpace`. */
  get isOutOfSpace(): boolean {
    return this.watch.isOutOfSpace
  }

  /** Blocks for the journal of the tables. */
  get journalReserve(): Pick<ReserveFile, 'moveTo' | 'sizeBytes'> {
    return this.watch.journalReserve
  }

  /** Whether this machine can write the records of `appendEnding`. */
  get hasSomeSpace(): boolean {
    return this.intake.isSound && this.watch.hasSomeSpace
  }

  /**
   * Like `append`, as long as the disks have some space, also those of a Raft group: for a few small records that end
   * what holds up consumers.
   */
  appendEnding(draft: MessageDraft, waiter: AppendWaiter): number {
    const append = (): number => this.pipeline.append(draft, waiter, 0)
    if (this.refusal === undefined || !this.hasSomeSpace) return append()
    return this.intake.despiteFullDisk(() => this.intake.despiteFullGroup('hasSomeSpace', append))
  }

  /** Whether this machine refuses messages, but can write the records of `appendForPop`. */
  get hasSpareSpace(): boolean {
    return this.intake.isSound && this.watch.hasSpareSpace
  }

  /** See `DiskWatch.isSpareSpaceLow`. */
  get isSpareSpaceLow(): boolean {
    return this.watch.isSpareSpaceLow
  }

  /**
   * Like `append`, as long as the disks have spare space, also those of a Raft group: for the receipts, retries and dead
   * letters of pops, without which consumers could not drain a full broker.
   */
  appendForPop(draft: MessageDraft, waiter: AppendWaiter | undefined, token: number): number {
    if (this.refusal === undefined) return this.append(draft, waiter, token)
    const append = (): number =>
      this.intake.despiteFullGroup('hasSpareSpace', () => this.append(draft, waiter, token))
    return this.hasSpareSpace ? this.intake.despiteFullDisk(append) : append()
  }

  /** Like `appendForPop`, but leaves more space for acks, also at slaves. */
  appendDeadLetter(draft: MessageDraft, waiter: AppendWaiter): number {
    if (this.watch.lacksSpaceToCopy(draft.bodyEnd - draft.bodyAt))
      throw new MqError('notWritable', this.refusal ?? 'the disk is nearly full')
    return this.appendForPop(draft, waiter, 0)
  }

  /** Runs appends also above diskSpaceWarningLevelRatio: for due messages that hold their space until they are copied. */
  passDue<Result>(step: DueStep, append: () => Result): Result {
    const inGroup = (): Result => this.intake.despiteFullGroup('hasSpareSpace', append)
    return this.watch.hasSpaceFor(step) ? this.intake.despiteFullDisk(inGroup) : inGroup()
  }

  /** Like `passDue`, for records that hold their log file only if a full disk deletes nothing. */
  appendIfHoldingLog<Result>(step: DueStep, append: () => Result): Result {
    return this.refusal === undefined || this.deletesForSpace ? append() : this.passDue(step, append)
  }

  /** See `AppendPipeline.stage`. */
  stage(size: StagedSize): StagedRecords {
    return this.pipeline.stage(size)
  }

  /** See `AppendPipeline.appendStaged`. */
  appendStaged(staged: StagedRecords, waiter: AppendWaiter | undefined): number[] {
    return this.pipeline.appendStaged(staged, waiter)
  }

  /**
   * Creates a separate reader for a feature that follows a queue, with at most `countMax` messages
   * per read.
   * @param isChecking whether it skips damaged records. If not, the caller iterates with `FoundRecords`
   */
  makeReader(countMax: number, isChecking = false): MessageReader {
    return this.records.reader(countLimits(countMax), isChecking)
  }

  /** Whether the record of this offset is known to be lost. It was counted and logged then. */
  isRecordLost(queue: ConsumeQueue, queueOffset: number): boolean {
    return this.records.entryRepair.isRecordLost(queue, queueOffset)
  }

  /**
   * Called by the user of such a reader for an offset whose record is wrong. When this resolves,
   * the record can be read, or is known to be lost.
   * @throws the disk's error
   */
  repair(queue: ConsumeQueue, queueOffset: number): Promise<void> {
    return this.records.entryRepair.repair(queue, queueOffset)
  }

  /**
   * Counts and logs a damaged record that was found in another way than through its queue.
   * @throws AwaitsRepair
   */
  noteDamaged(queue: ConsumeQueue, queueOffset: number, reason: string): void {
    this.records.entryRepair.markLost(queue, queueOffset, reason || 'there is no record')
  }

  /** Store time of a message appended now, in ms since 1970. */
  get nextStoreTimestampMs(): number {
    return this.pipeline.nextStoreMs
  }

  /** See `AppendPipeline.renewStoreTime`. */
  renewStoreTime(): void {
    this.pipeline.renewStoreTime()
  }

  /** See `AppendPipeline.reserve`. */
  reserve(bytes: number): void {
    this.pipeline.reserve(bytes)
  }

  /** See `MessageLookup.at`. */
  recordAt(physicalOffset: number): Buffer | undefined {
    return this.records.messages.at(physicalOffset)
  }

  /** Like `recordAt`, for starts, sends and the topics that stay on the disk. A remote record can count as missing. */
  localRecordAt(physicalOffset: number): Buffer | undefined {
    return unlessRemote(() => this.recordAt(physicalOffset))
  }

  /**
   * Returns the record of a queue at this offset, read synchronously, for features that read a
   * queue at a start. Counts and logs a damaged record.
   * @returns undefined when it is damaged, or no longer exists
   * @throws AwaitsRepair
   */
  recordOf(queue: ConsumeQueue, queueOffset: number): Buffer | undefined {
    return this.records.recordOf(queue, queueOffset)
  }

  /**
   * Returns the bytes of a record of known length if they are in memory. Valid during this turn.
   * The caller must check the record.
   * @returns undefined otherwise; use `loadRecord` then
   */
  recordInMemory(physicalOffset: number, bytes: number): Buffer | undefined {
    return this.logReader.inTail(physicalOffset, bytes)
  }

  /**
   * Reads the bytes of a record of known length asynchronously. The caller must check the record.
   * @returns undefined when they have expired, or are remote
   * @throws the disk's error
   */
  loadRecord(physicalOffset: number, bytes: number): Promise<Buffer | undefined> {
    return this.search.loadRecord(physicalOffset, bytes)
  }

  /** Store time of the record of a queue entry; undefined when the log does not have it. */
  storedMsOf(entry: EntryFields): number | undefined {
    return this.lookup.storedMsOf(entry)
  }

  /** Store time of the record that begins at a log offset, if there is one. */
  storedMsAt(offset: number): number | undefined {
    return this.lookup.storedMsAt(offset)
  }

  /** Store time of the oldest record; undefined when there is none. */
  earliestStoredMs(): number | undefined {
    return this.lookup.earliestStoredMs()
  }

  /**
   * Returns the log offset of a record before which all were stored before this time. The first one
   * that was stored later follows soon after it.
   */
  logOffsetByTime(timestampMs: number): number {
    const offset = this.lookup.logOffsetByTime(timestampMs)
    return offset > this.log.minOffset ? offset : this.expiredEnd
  }

  /** See `StoreStart.keepUpTo`. */
  keepUpTo(topic: string, queueId: number, queueOffset: number): void {
    this.start.keepUpTo({ topic, queueId }, queueOffset, this.recovery?.lostCountMax ?? 0)
  }

  /**
   * Deletes the queues of one or more topics: see `TopicDeletions`.
   * @throws the disk's error
   */
  deleteTopic(...topics: string[]): void {
    this.deletions.delete(...topics)
  }

  /** Frees the space of expired and deleted messages now, at any hour. Returns the number of deleted log files. */
  deleteExpired(): Promise<number> {
    return this.retention.run(true)
  }

  /** Store time before which records have outlived a retention. Time that a wrong clock may have added does not count. */
  expiryTime(retentionMs: number): number {
    return this.retention.expiryTime(retentionMs)
  }

  /** Time for which a topic without a setting keeps its messages. */
  get keptMs(): number {
    const { retention } = this.settings
    return Math.max(
      reservedMsOf(retention),
      this.tier || this.isTiered ? (retention.tieredHours ?? 0) * 3_600_000 : 0,
    )
  }

  /** Called when `tier` has new history, or a new refusal. */
  tierChanged(): void {
    this.intake.update()
    this.retention.hurry()
  }

  /** See `Retention.needsSpace`. */
  get needsSpace(): boolean {
    return this.retention.needsSpace
  }

  /**
   * Space of the disk for new log files.
   * @throws the disk's error
   */
  diskSpace(): DiskSpace {
    return logSpaceOf(this.host.disk, this.settings)
  }

  /** Used share of the disk, 0 to 1. */
  diskUsedRatio(): number {
    return this.retention.usedRatio()
  }

  /**
   * Syncs the log and the owner's tables, and notes that in the store. After that, a reboot loses nothing confirmed, even
   * if `close` does not finish. The owner must confirm nothing more to its clients. Waits at most `syncFlushTimeoutMs`.
   * @param syncTables resolves with whether they are durable
   */
  async markSynced(syncTables: () => Promise<boolean>): Promise<void> {
    // the next start must still know of an earlier crash
    if (!this.isOpen || (this.isUnused && !this.recovery?.wasSynced)) return
    const mark = async (): Promise<void> => {
      await this.checkpointer.syncLog(this.log.writtenEnd)
      if (this.isOpen && (await syncTables()) && this.isOpen) await this.abort.markSynced()
    }
    await succeedsWithin(this.host, this.settings.syncFlushTimeoutMs, mark())
  }

  /**
   * Finishes all work, makes everything durable and unlocks the folder. Waits for a disk that hangs
   * for at most `syncFlushTimeoutMs`, and 1.5 s more for the last checkpoint; the next start
   * recovers then.
   * @param isPatient for a tool whose result is the checkpoint: it waits for minutes instead
   */
  close({ isPatient = false } = {}): Promise<void> {
    this.#closing ??= this.#close(isPatient)
    return this.#closing
  }

  async #close(isPatient: boolean): Promise<void> {
    this.watch.stop()
    this.retention.stop()
    this.catchUp?.stop()
    this.records.entryRepair.stop()
    if (this.recovery) this.damage.tryToSave()
    this.intake.close()
    const drainMs = isPatient ? PATIENT_CLOSE_MS : this.settings.syncFlushTimeoutMs
    const isDrained = await succeedsWithin(
      this.host,
      drainMs,
      Promise.all([
        this.pipeline.drain(),
        this.retention.stopped(),
        this.scrubber.stop(),
        this.segments.stop(),
      ]),
    )
    if (!isDrained) this.pipeline.answerUnconfirmed(this.log.writtenEnd, 'flushTimeout')
    this.rewriter.stop()
    this.#durability?.stop()
    // with very many queues a checkpoint takes long: recovering at the next start is faster
    const checkpointMs = isPatient ? drainMs : Math.min(drainMs, LAST_CHECKPOINT_MS_MAX)
    const isClean = isDrained && (await succeedsWithin(this.host, checkpointMs, this.checkpointer.stop()))
    this.checkpointer.abandon()
    try {
      if (isClean && (!this.isUnused || this.recovery?.wasCleanStop)) this.abort.remove()
    } catch (error) {
      this.host.log.error(
        { error: messageOf(error) },
        'could not mark the stop as clean; the next start recovers the store',
      )
    }
    if (!isClean)
      this.host.log.error({}, 'stopped without a last checkpoint; the next start recovers the store')
    this.#releaseAll()
  }

  #releaseAll(): void {
    this.index?.close()
    this.timeIndex.close()
    this.segments.close()
    this.handles.closeAll()
    this.#lock?.release()
  }

  #makeDurability(): Durability {
    return durabilityFor(this.settings, this.log, this.host.clock, {
      confirmed: (position) => this.#stored(position),
      late: (position) => this.pipeline.answerUnconfirmed(position, 'flushTimeout'),
      failed: (error) => {
        this.intake.diskFailed(error, () => this.#durability?.written(this.log.writtenEnd))
        this.copyRule?.failed?.(error)
      },
    })
  }

  #stored(position: number): void {
    this.storedEnd = position
    if (this.tier || this.keeper?.needsSpareSpace) this.watch.checkIfGrown()
    if (this.copyRule) this.copyRule.stored(position)
    else this.pipeline.confirm(position)
  }
}
