import { messageOf } from '../base/errors.ts'
import { GroupClock } from '../base/group-clock.ts'
import { WornDisk } from '../base/host/worn/worn-disk.ts'
import type { DiskLock, DiskSpace, Host } from '../base/host.ts'
import { LOCK_FILE } from '../base/locked-disk.ts'
import { runToEnd, type Steps } from '../base/steps.ts'
import type { Turn } from '../base/turn.ts'
import { WatchedClock } from '../base/watched-clock.ts'
import { WorkSlices } from '../base/work-slices.ts'
import { AppendPipeline } from './append/append-pipeline.ts'
import { type CopyRule, type Durability, durabilityFor } from './append/durability.ts'
import { Intake } from './append/intake.ts'
import type { MessageDraft } from './append/message-draft.ts'
import type { AppendWaiter } from './append/pending-appends.ts'
import type { StagedRecords, StagedSize } from './append/staged-records.ts'
import { StoreClock } from './append/store-clock.ts'
import { LogChecksums } from './checksums/log-checksums.ts'
import { succeedsWithin } from './closing-work.ts'
import { CommitLog } from './commit-log/commit-log.ts'
import { LogDamage } from './commit-log/log-damage.ts'
import { LogHoles } from './commit-log/log-holes.ts'
import { LogReader } from './commit-log/log-reader.ts'
import { LogRewriter } from './commit-log/log-rewriter.ts'
import { UnsavedCopy } from './commit-log/unsaved-copy.ts'
import type { ConsumeQueue } from './consume-queue/consume-queue.ts'
import { ConsumeQueueTable, type TopicQueues } from './consume-queue/consume-queue-table.ts'
import { DelayLevels } from './consume-queue/delay-levels.ts'
import type { EntryFields } from './consume-queue/queue-entry.ts'
import { TagsCode } from './consume-queue/tags-code.ts'
import { TopicDeletions } from './consume-queue/topic-deletions.ts'
import { LONG_NAMES } from './consume-queue/topic-folders.ts'
import { ExpiredQueues } from './copy/expired-queues.ts'
import { LogCopier } from './copy/log-copier.ts'
import { LogFollower } from './copy/log-follower.ts'
import { openingSegments } from './copy/replica-segments.ts'
import { LogExcerpts } from './damage/log-excerpts.ts'
import { LogMender } from './damage/log-mender.ts'
import { type MarkListener, Redispatch } from './dispatch/redispatch.ts'
import { FeatureLevel } from './feature-level.ts'
import { BlockCache } from './files/block-cache.ts'
import { EntryChecksums } from './files/entry-checksums.ts'
import { HandlePool } from './files/handle-pool.ts'
import { QuickReads } from './files/quick-reads.ts'
import { makeStoreDirs } from './files/store-dirs.ts'
import { INDEX_FOLDER, QUEUES_FOLDER } from './files/store-layout.ts'
import { IndexService } from './index/index-service.ts'
import { AsyncLookup } from './read/async-lookup.ts'
import { DamagedRecords } from './read/damaged-records.ts'
import type { EntryAudit } from './read/entry-audit.ts'
import type { MessageReader } from './read/message-reader.ts'
import { countLimits, QueueRecords } from './read/queue-records.ts'
import { RecordLookup } from './read/record-lookup.ts'
import { SealedRecords } from './read/sealed-records.ts'
import { AbortFile } from './recovery/abort-file.ts'
import { saveBatchMark } from './recovery/batch-mark.ts'
import { CheckpointWriter } from './recovery/checkpoint-writer.ts'
import { IndexCatchUp } from './recovery/index-catch-up.ts'
import { LogGuard } from './recovery/log-guard.ts'
import { MissingEntries } from './recovery/missing-entries.ts'
import type { RecoveryReport } from './recovery/recovery.ts'
import { POSITIONS_FILE, summedPositions } from './recovery/recovery-positions.ts'
import { salvagingSegments } from './recovery/segment-salvage.ts'
import { SETTLED_DAMAGE_FILE } from './recovery/settled-damage.ts'
import { StoreStart } from './recovery/store-start.ts'
import { DiskWatch } from './retention/disk-watch.ts'
import type { Keeper } from './retention/keeper.ts'
import { RecordAges } from './retention/record-ages.ts'
import { Retention } from './retention/retention.ts'
import { logSpaceOf } from './retention/retention-plan.ts'
import type { Scrubber } from './scrub/scrubber.ts'
import { storeScrubber } from './scrub/store-scrubber.ts'
import type { Segments } from './segments/segments.ts'
import { checkStoreFormat } from './store-format.ts'
import { storeLogFiles } from './store-log-files.ts'
import { storeQueueLog } from './store-queue-log.ts'
import { storeSegments } from './store-segments.ts'
import { checkStoreSettings, type StoreSettings } from './store-settings.ts'

/**
 * Maximum duration of the last checkpoint: a longer one would delay the stop, and a start with
 * recovery takes no longer.
 */
const LAST_CHECKPOINT_MS_MAX = 1500

/**
 * Maximum size of the log's data that memory keeps while the disk is slow: an absolute limit, and a
 * share of the memory.
 */
const UNDURABLE_BYTES_MAX = 512 * 1024 * 1024
const UNDURABLE_MEMORY_PART = 1 / 8

/** Warning for a store time ahead of the clock, because store times never decrease. */
const AHEAD_TEXT =
  'the store has messages from the future, so that new ones also get such times. If the clock is wrong now, correct it. If it was wrong ' +
  'when they were stored, delays are right, but searches by time are not; run ternmq doctor for advice'

/**
 * The complete store of one broker: log, queues and index, and the parts that keep them durable,
 * limited in size and consistent.
 */
export class MessageStore {
  readonly settings: StoreSettings
  readonly features: FeatureLevel
  readonly log: CommitLog
  readonly segments: Segments
  readonly sealed: SealedRecords
  readonly checksums: LogChecksums
  readonly entryChecksums: EntryChecksums
  readonly entryAudit: EntryAudit
  readonly scrubber: Scrubber
  readonly queues: ConsumeQueueTable
  readonly index: IndexService | undefined
  readonly reader: MessageReader
  readonly search: AsyncLookup
  /** Damaged records that readers have skipped. */
  readonly damaged: DamagedRecords
  readonly damage: LogDamage
  readonly excerpts: LogExcerpts
  readonly mender: LogMender
  /** Set if the store is closed before its broker has begun. The next start must still know of a crash. */
  isUnused = false
  readonly logGuard: LogGuard
  readonly deletions: TopicDeletions
  readonly delayLevels: DelayLevels
  readonly tagsCode: TagsCode
  /** The machine's clock. Detects when the clock is set. */
  readonly clock: WatchedClock
  /** The source of `clock`. Times of files are those of the machine instead. */
  readonly groupClock: GroupClock
  readonly time: StoreClock
  /**
   * Called at most once per turn for each queue that has new messages and waiting consumers. Set by
   * the broker.
   */
  onArrival: (queue: ConsumeQueue) => void = () => undefined
  /**
   * Called before log files are deleted. Returns the log offset of the first message before `minOffset`
   * that is still needed, or any later offset if there is none. Set by the broker.
   * @param isForced whether a full disk needs their space
   */
  waitingFrom: (minOffset: number, isForced: boolean) => Promise<number> = async (minOffset) => minOffset
  /** Set by the broker. Default: all records expire with their log files. */
  keeper: Keeper | undefined
  /** Called when a failed write has removed messages, after their producers were told. Set by the broker. */
  onRolledBack: () => void = () => undefined
  /**
   * Called for each record with a `PRODUCER_MARK` that the recovery dispatches again, or that is copied from
   * another log. It may not be in its queue yet. Set by the broker.
   */
  onMark: MarkListener = () => undefined
  /**
   * Returns the topics of which a start looks for the files of each queue, also after a clean stop. Called before
   * the recovery. Set by the broker.
   */
  watchedTopics: (() => Steps<ReadonlySet<string>>) | undefined
  /** Called after old messages were deleted. Set by the broker. */
  onDeleted: () => Promise<void> = async () => undefined
  /**
   * Decides when messages that this machine has are confirmed. Set before `open` if slaves copy the
   * log. Default: at once.
   */
  copyRule: CopyRule | undefined
  /** End of the messages that are as durable on this machine as the flush mode requires. */
  storedEnd = 0
  /** Result of the recovery at the start. Set by `open`. */
  recovery: RecoveryReport | undefined
  readonly #host: Host
  readonly #handles: HandlePool
  readonly #logReader: LogReader
  readonly #lookup: RecordLookup
  readonly #records: QueueRecords
  readonly #pipeline: AppendPipeline
  readonly #checkpointer: CheckpointWriter
  readonly #retention: Retention
  readonly #unsaved: UnsavedCopy
  readonly #rewriter: LogRewriter
  readonly #intake: Intake
  readonly #watch: DiskWatch
  readonly #catchUp: IndexCatchUp | undefined
  readonly #redispatch: Redispatch
  readonly #missing: MissingEntries
  readonly #abort: AbortFile
  readonly #start: StoreStart
  #durability: Durability | undefined
  #lock: DiskLock | undefined
  #closing: Promise<void> | undefined

  /** @throws MqError badSetting when sizes do not fit their formats */
  // biome-ignore lint/complexity/noExcessiveLinesPerFunction: creates the parts, one after the other
  constructor(
    host: Host,
    turn: Turn,
    settings: StoreSettings,
    groupClock: GroupClock = new GroupClock(host.clock),
  ) {
    checkStoreSettings(settings)
    this.#host = host
    this.settings = settings
    this.features = new FeatureLevel(host, settings.rootDir)
    const { clock, disk, log: logger } = host
    this.groupClock = groupClock
    this.clock = new WatchedClock(groupClock)
    this.time = new StoreClock(this.clock)
    this.clock.onSet(() => this.#pipeline.clockSet())
    const { rootDir, index: shape } = settings
    // a failed synchronous read is repeated asynchronously, and only then checked for lost data
    const worn = new WornDisk(disk, logger, () => !quickReads.isReading)
    this.#handles = new HandlePool(worn, settings.handlesMax)
    const files = { disk: worn, handles: this.#handles }
    const cache = new BlockCache(settings.cacheBytesMax)
    const logFiles = storeLogFiles(worn, this.#handles, settings)
    this.log = new CommitLog(logFiles, settings.tailBytesMax, host.largeBuffers?.())
    const log = this.log
    const summedEnd = () => summedPositions(disk, rootDir, logger)
    this.checksums = new LogChecksums({ clock, disk: worn, logger, rootDir, log, summedEnd })
    this.entryChecksums = new EntryChecksums({ disk: worn, logger, rootDir, files: log.files })
    const { checksums, entryChecksums } = this
    const quickReads = new QuickReads(clock, disk, () => settings.readLimits.hotDistanceBytes)
    const damage = new LogDamage(host, rootDir, log, this.checksums.suspects)
    this.damage = damage
    const segments = storeSegments(host, this, this.#handles)
    this.segments = segments
    this.delayLevels = new DelayLevels(settings.delayLevels)
    this.tagsCode = new TagsCode(this.delayLevels)
    this.sealed = new SealedRecords(segments, this.tagsCode)
    const holes = new LogHoles({ disk, rootDir, log: logger, files: log.files, damage })
    const logReader = new LogReader(log, cache, quickReads, settings.readLimits)
    this.#logReader = logReader
    const confirmedEnd = (): number => this.#pipeline.confirmedEnd
    this.damaged = new DamagedRecords(logger)
    const { damaged, sealed } = this
    this.#lookup = new RecordLookup({ sealed, log, holes, damage, reader: logReader, damaged, confirmedEnd })
    const messages = () => this.#records.messages
    this.search = new AsyncLookup({
      sealed,
      messages,
      log,
      holes,
      reader: logReader,
      lookup: this.#lookup,
      quick: quickReads,
    })
    const queueLog = storeQueueLog(this, {
      ...{ logger, holes, lookup: this.#lookup },
      ...{ start: () => this.#start, checkpointer: () => this.#checkpointer, missing: () => this.#missing },
    })
    this.queues = new ConsumeQueueTable({
      ...files,
      dir: QUEUES_FOLDER.pathIn(rootDir),
      fileBytes: settings.consumeQueueFileBytes,
      log: queueLog,
      cache,
      quick: quickReads,
      logger,
      onAccessFailed: (error) => this.#watch.accessFailed(error),
      beforeShortened: () => {
        // a start only finds what has been stored before
        if (this.isOpen) this.features.use(LONG_NAMES)
      },
    })
    const queues = this.queues
    this.index =
      shape &&
      new IndexService({
        logFileBytes: settings.commitLogFileBytes,
        disk: worn,
        clock,
        log: logger,
        dir: INDEX_FOLDER.pathIn(rootDir),
        shape,
        checksums: entryChecksums,
      })
    const index = this.index
    this.#pipeline = new AppendPipeline({
      log,
      queues,
      index,
      time: this.time,
      turn,
      logger,
      appendsCrc: settings.appendsCrc,
      syncWriteBytesMax: settings.syncWriteBytesMax,
      undurableBytesMax: Math.min(UNDURABLE_BYTES_MAX, host.memoryBytes * UNDURABLE_MEMORY_PART),
      onArrival: (queue) => this.onArrival(queue),
      onRolledBack: () => {
        if (!this.#pipeline.isCopy) this.deletions.rolledBack(host.log)
        this.onRolledBack()
      },
      onExtendFailed: () => this.#watch.extendFailed(),
      onWriteFailed: (error) => {
        // earlier written data may be lost too, and the next datasync may be long in coming
        if (this.log.isSuspect) this.#checkpointer.mark.set(this.log.durableEnd)
        this.#watch.writeFailed(error)
        this.copyRule?.failed?.(error)
      },
    })
    this.#watch = new DiskWatch({
      host,
      settings,
      log,
      onChange: () => this.#intake.update(),
      onMeasured: (freeBytes) => this.#retention.measured(freeBytes),
    })
    const parts = { host, log, segments, queues, index, settings, checksums, entryChecksums }
    const deletionsFrom = (): number => this.#retention.deletionsFrom
    const keepConfirmed = (): void => this.copyRule?.keepConfirmed?.()
    this.#checkpointer = new CheckpointWriter({
      ...parts,
      pipeline: this.#pipeline,
      watch: this.#watch,
      beforePositions: () => {
        keepConfirmed()
        if (queues.hasBatches) saveBatchMark(disk, rootDir, this.features.state.used)
      },
      deletionsFrom,
    })
    const checkpointer = this.#checkpointer
    const { inventory, queueEnds } = checkpointer
    this.deletions = new TopicDeletions({
      ...parts,
      inventory,
      queueEnds,
      deletionsFrom,
      before: keepConfirmed,
    })
    this.logGuard = new LogGuard({ host, worn, settings, holes, files: log.files, checkpointer })
    this.#retention = new Retention({
      ...{ host, checkpointer, store: this },
      recordAges: new RecordAges({ store: this, storedMsAt: (offset) => this.#lookup.storedMsAt(offset) }),
      beforeDeletion: (minOffset) => this.logGuard.noteDeletion(minOffset),
      beforeFile: (end) => checksums.expire(end),
      afterDeletion: () => checkpointer.roomMade(),
      deleted: async () => {
        damage.trim()
        entryChecksums.expire()
        await this.onDeleted()
        await inventory.expire(deletionsFrom(), new WorkSlices(clock))
      },
    })
    this.#unsaved = new UnsavedCopy(disk, rootDir)
    this.#rewriter = new LogRewriter(host, log, this.#unsaved)
    this.#intake = this.#makeIntake()
    const onMark: MarkListener = (queue, queueOffset) => this.onMark(queue, queueOffset)
    this.#redispatch = new Redispatch({ queues, tagsCode: this.tagsCode, onCopiedMark: onMark })
    const redispatch = this.#redispatch
    this.#missing = new MissingEntries({
      log,
      damage,
      queueLog,
      checkpointedEnd: () => this.checkpointedEnd,
      logger,
      redispatch,
      queues,
    })
    const reads = { ...parts, sealed, clock, damaged, redispatch, lookup: this.#lookup }
    this.#records = new QueueRecords({
      ...{ ...reads, logger, holes, damage, confirmedEnd, reader: logReader, tagsCode: this.tagsCode },
      deletedEnd: (topic) => this.deletions.all.get(topic) ?? 0,
    })
    const { entryAudit, entryRepair } = this.#records
    this.entryAudit = entryAudit
    this.scrubber = storeScrubber({ ...reads, entryAudit, entryRepair, search: this.search })
    this.reader = this.#records.reader(settings.readLimits, true)
    this.#catchUp =
      index &&
      new IndexCatchUp({ index, damage, commitLog: log, redispatch, confirmedEnd, clock, log: logger })
    checksums.onDamaged = (range) => holes.has(range.from) || damage.add(range)
    this.excerpts = new LogExcerpts({ log, checksums, damage, holes })
    this.mender = new LogMender({
      ...{ log, checksums, damage, damaged, holes, cache, queues, redispatch },
      ...{ excerpts: this.excerpts, deletions: this.deletions, pipeline: this.#pipeline },
      indexAgain: (from) => this.#catchUp?.repeatFrom(from),
      saveQueues: () => checkpointer.saveQueues(),
      isOpen: () => this.isOpen,
      spaceProblem: () => (this.#watch.isOnlyAboveLimit ? undefined : this.#watch.refusal),
    })
    this.#abort = new AbortFile(disk, rootDir, host)
    this.#start = new StoreStart({
      ...{ ...parts, holes, damage, checkpointer, tagsCode: this.tagsCode, logGuard: this.logGuard },
      ...{ abort: this.#abort, unsaved: this.#unsaved, pipeline: this.#pipeline, onMark },
      watchedTopics: () => this.watchedTopics?.(),
    })
  }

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
    const { disk, log: logger } = this.#host
    const { rootDir } = this.settings
    const format = checkStoreFormat(this.#host, rootDir)
    if (this.settings.endsAt !== undefined) this.#checkpointer.goBackTo(this.settings.endsAt)
    const lostLog = this.logGuard.check(this.#start.isFetching)
    makeStoreDirs(this.#host, this.settings, !this.#abort.isThere && POSITIONS_FILE.existsIn(disk, rootDir))
    this.#lock = disk.lockSync(LOCK_FILE.pathIn(rootDir))
    try {
      this.#watch.prepareStart()
      const hasLostSegments = yield* openingSegments(this.#host, this)
      const report = yield* this.#start.recover(lostLog, format?.used)
      if (hasLostSegments) yield* salvagingSegments(this.#host, this)
      this.damaged.settled = SETTLED_DAMAGE_FILE.in(disk, rootDir).read() ?? []
      yield* this.checksums.open(report.scannedFrom, this.settings.committedEnd === undefined)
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
    this.#pipeline.open(this.#durability, this.copyRule)
    const aheadMs = this.time.reportedAheadMs
    if (aheadMs !== undefined) logger.warn({ aheadMs }, AHEAD_TEXT)
    this.#checkpointer.start()
    this.#retention.start()
    this.#catchUp?.start()
    this.scrubber.start()
    this.#watch.start()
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

  /** Why messages are rejected now; undefined while they are accepted. */
  get refusal(): string | undefined {
    return this.#pipeline.refusal ?? this.#pipeline.groupRefusal
  }

  /** See `CheckpointWriter.failure`. */
  get checkpointFailure(): CheckpointWriter['failure'] {
    return this.#checkpointer.failure
  }

  /** End offset of the last record that may be read. */
  get confirmedEnd(): number {
    return this.#pipeline.confirmedEnd
  }

  /** Log offset before which no crash or power loss takes anything back. */
  get checkpointedEnd(): number {
    return this.#checkpointer.notedOffset
  }

  /** Store time of the newest record. */
  get lastStoreTimestampMs(): number {
    return this.#pipeline.confirmedMs
  }

  /** Confirms everything before `position`; for `copyRule`. */
  confirm(position: number): void {
    this.#pipeline.confirm(position)
  }

  /**
   * Confirms everything before `position` although not enough slaves have it, and tells the
   * producers so; for `copyRule`.
   */
  confirmUncopied(position: number): void {
    this.#pipeline.answerUnconfirmed(position, 'replicaTimeout')
    this.#pipeline.confirm(position)
  }

  /** Like `confirmUncopied`, but consumers get the messages only after `confirm`. */
  answerUncopied(position: number): void {
    this.#pipeline.answerUnconfirmed(position, 'replicaTimeout')
  }

  /** See `AppendPipeline.groupRefusal`. @param hasSomeSpace given if the reason is about disks */
  refuseForGroup(reason: string | undefined, hasSomeSpace?: boolean): void {
    this.#pipeline.groupRefusal =
      reason && reason + (hasSomeSpace === undefined ? '' : this.#retention.advice)
    this.#pipeline.groupHasSomeSpace = hasSomeSpace ?? false
  }

  /** See `AppendPipeline.copied`. */
  get copied(): AppendPipeline['copied'] {
    return this.#pipeline.copied
  }

  /** Log offset of the last confirmed record; -1 when there is none. */
  get lastRecordAt(): number {
    return this.#pipeline.confirmedRecordAt
  }

  /** From now on, only `LogCopier` can append. */
  refuseOwn(): void {
    this.#pipeline.isCopy = true
  }

  /** Continues this log with that of another machine. From now on, nothing else can be appended. */
  copyLog(): LogCopier {
    const { checksums, damage, damaged, log } = this
    this.refuseOwn()
    return new LogCopier({
      ...{ log, checksums, damage },
      pipeline: this.#pipeline,
      redispatch: this.#redispatch,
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
      pipeline: this.#pipeline,
      redispatch: this.#redispatch,
      intake: this.#intake,
      mark: this.#checkpointer.mark,
    })
  }

  /** The queues that have no message in the log. */
  get expiredQueues(): ExpiredQueues {
    return new ExpiredQueues({
      store: this,
      logger: this.#host.log,
      queues: this.queues,
      clock: this.clock,
      save: () => this.#checkpointer.saveQueues(),
    })
  }

  /** Moves the empty log to the offset at which that of another machine begins. */
  beginAt(offset: number): void {
    this.log.open(offset, offset)
    this.#pipeline.confirmedEnd = offset
    this.storedEnd = offset
  }

  /** See `LogMender.extendTo`. */
  extendTo(end: number): void {
    this.mender.extendTo(end)
    this.beginAt(end)
  }

  /** See `AppendPipeline.append`. */
  append(draft: MessageDraft, waiter: AppendWaiter | undefined, token: number): number {
    return this.#pipeline.append(draft, waiter, token)
  }

  /** Like `append`, also above diskSpaceWarningLevelRatio: for a copy that lets old files be deleted. */
  appendToFreeSpace(draft: MessageDraft, waiter: AppendWaiter, token: number): number {
    const append = (): number => this.#pipeline.append(draft, waiter, token)
    return this.#watch.isOnlyAboveLimit ? this.#intake.despiteFullDisk(append) : append()
  }

  /** Whether this machine can write the records of `appendEnding`. */
  get hasSomeSpace(): boolean {
    return this.#intake.isSound && this.#watch.hasSomeSpace
  }

  /**
   * Like `append`, as long as the disks have some space, also those of a Raft group: for a few small records that end
   * what holds up consumers.
   */
  appendEnding(draft: MessageDraft, waiter: AppendWaiter): number {
    const append = (): number => this.#pipeline.append(draft, waiter, 0)
    if (this.refusal === undefined || !this.hasSomeSpace) return append()
    return this.#intake.despiteFullDisk(() => this.#intake.despiteFullGroup(append))
  }

  /** See `AppendPipeline.stage`. */
  stage(size: StagedSize): StagedRecords {
    return this.#pipeline.stage(size)
  }

  /** See `AppendPipeline.appendStaged`. */
  appendStaged(staged: StagedRecords, waiter: AppendWaiter | undefined): number[] {
    return this.#pipeline.appendStaged(staged, waiter)
  }

  /**
   * Creates a separate reader for a feature that follows a queue, with at most `countMax` messages
   * per read.
   * @param isChecking whether it skips damaged records. If not, the caller iterates with `FoundRecords`
   */
  makeReader(countMax: number, isChecking = false): MessageReader {
    return this.#records.reader(countLimits(countMax), isChecking)
  }

  #makeIntake(): Intake {
    return new Intake({
      logger: this.#host.log,
      log: this.log,
      pipeline: this.#pipeline,
      rewriter: this.#rewriter,
      mark: this.#checkpointer.mark,
      fullDisk: () => this.#watch.refusalWith(this.#retention),
      onRefusal: () => this.copyRule?.refuses?.(),
    })
  }

  /** Whether the record of this offset is known to be lost. It was counted and logged then. */
  isRecordLost(queue: ConsumeQueue, queueOffset: number): boolean {
    return this.#records.entryRepair.isRecordLost(queue, queueOffset)
  }

  /**
   * Called by the user of such a reader for an offset whose record is wrong. When this resolves,
   * the record can be read, or is known to be lost.
   * @throws the disk's error
   */
  repair(queue: ConsumeQueue, queueOffset: number): Promise<void> {
    return this.#records.entryRepair.repair(queue, queueOffset)
  }

  /**
   * Counts and logs a damaged record that was found in another way than through its queue.
   * @throws AwaitsRepair
   */
  noteDamaged(queue: ConsumeQueue, queueOffset: number, reason: string): void {
    this.#records.entryRepair.markLost(queue, queueOffset, reason || 'there is no record')
  }

  /** Store time of a message appended now, in ms since 1970. */
  get nextStoreTimestampMs(): number {
    return this.#pipeline.nextStoreMs
  }

  /** See `AppendPipeline.renewStoreTime`. */
  renewStoreTime(): void {
    this.#pipeline.renewStoreTime()
  }

  /** See `AppendPipeline.reserve`. */
  reserve(bytes: number): void {
    this.#pipeline.reserve(bytes)
  }

  /** See `MessageLookup.at`. */
  recordAt(physicalOffset: number): Buffer | undefined {
    return this.#records.messages.at(physicalOffset)
  }

  /**
   * Returns the record of a queue at this offset, read synchronously, for features that read a
   * queue at a start. Counts and logs a damaged record.
   * @returns undefined when it is damaged, or no longer exists
   * @throws AwaitsRepair
   */
  recordOf(queue: ConsumeQueue, queueOffset: number): Buffer | undefined {
    return this.#records.recordOf(queue, queueOffset)
  }

  /**
   * Returns the bytes of a record of known length if they are in memory. Valid during this turn.
   * The caller must check the record.
   * @returns undefined otherwise; use `loadRecord` then
   */
  recordInMemory(physicalOffset: number, bytes: number): Buffer | undefined {
    return this.#logReader.inTail(physicalOffset, bytes)
  }

  /**
   * Reads the bytes of a record of known length asynchronously. The caller must check the record.
   * @returns undefined when they have expired
   * @throws the disk's error
   */
  loadRecord(physicalOffset: number, bytes: number): Promise<Buffer | undefined> {
    return this.search.loadRecord(physicalOffset, bytes)
  }

  /** Store time of the record of a queue entry; undefined when the log does not have it. */
  storedMsOf(entry: EntryFields): number | undefined {
    return this.#lookup.storedMsOf(entry)
  }

  /** Store time of the oldest record; undefined when there is none. */
  earliestStoredMs(): number | undefined {
    return this.#lookup.earliestStoredMs()
  }

  /**
   * Returns the log offset of a record before which all were stored before this time. The first one
   * that was stored later follows soon after it.
   */
  logOffsetByTime(timestampMs: number): number {
    const offset = this.#lookup.logOffsetByTime(timestampMs)
    return offset > this.log.minOffset ? offset : this.expiredEnd
  }

  /** See `StoreStart.keepUpTo`. */
  keepUpTo(topic: string, queueId: number, queueOffset: number): void {
    this.#start.keepUpTo({ topic, queueId }, queueOffset, this.recovery?.lostCountMax ?? 0)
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
    return this.#retention.run(true)
  }

  /** Log offset from which on the records of topics without a retention setting exist. At most `log.minOffset`. */
  get expiredEnd(): number {
    return this.#retention.expiredEnd
  }

  /** Store time before which records have outlived a retention. Time that a wrong clock may have added does not count. */
  expiryTime(retentionMs: number): number {
    return this.#retention.expiryTime(retentionMs)
  }

  /** See `Retention.needsSpace`. */
  get needsSpace(): boolean {
    return this.#retention.needsSpace
  }

  /**
   * Space of the disk for new log files.
   * @throws the disk's error
   */
  diskSpace(): DiskSpace {
    return logSpaceOf(this.#host.disk, this.settings)
  }

  /** Used share of the disk, 0 to 1. */
  diskUsedRatio(): number {
    return this.#retention.usedRatio()
  }

  /**
   * Finishes all work, makes everything durable and unlocks the folder. Waits for a disk that hangs
   * for at most `syncFlushTimeoutMs`, and 1.5 s more for the last checkpoint; the next start
   * recovers then.
   */
  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    this.#watch.stop()
    this.#retention.stop()
    this.#catchUp?.stop()
    this.#records.entryRepair.stop()
    if (this.recovery) this.damage.tryToSave()
    this.#intake.close()
    const { syncFlushTimeoutMs } = this.settings
    const isDrained = await succeedsWithin(
      this.#host,
      syncFlushTimeoutMs,
      Promise.all([
        this.#pipeline.drain(),
        this.#retention.stopped(),
        this.scrubber.stop(),
        this.segments.settled(),
      ]),
    )
    if (!isDrained) this.#pipeline.answerUnconfirmed(this.log.writtenEnd, 'flushTimeout')
    this.#rewriter.stop()
    this.#durability?.stop()
    // with very many queues a checkpoint takes long: recovering at the next start is faster
    const checkpointMs = Math.min(syncFlushTimeoutMs, LAST_CHECKPOINT_MS_MAX)
    const isClean = isDrained && (await succeedsWithin(this.#host, checkpointMs, this.#checkpointer.stop()))
    this.#checkpointer.abandon()
    try {
      if (isClean && (!this.isUnused || this.recovery?.wasCleanStop)) this.#abort.remove()
    } catch (error) {
      this.#host.log.error(
        { error: messageOf(error) },
        'could not mark the stop as clean; the next start recovers the store',
      )
    }
    if (!isClean)
      this.#host.log.error({}, 'stopped without a last checkpoint; the next start recovers the store')
    this.#releaseAll()
  }

  #releaseAll(): void {
    this.index?.close()
    this.segments.close()
    this.#handles.closeAll()
    this.#lock?.release()
  }

  #makeDurability(): Durability {
    return durabilityFor(this.settings, this.log, this.#host.clock, {
      confirmed: (position) => this.#stored(position),
      late: (position) => this.#pipeline.answerUnconfirmed(position, 'flushTimeout'),
      failed: (error) => {
        this.#intake.diskFailed(error, () => this.#durability?.written(this.log.writtenEnd))
        this.copyRule?.failed?.(error)
      },
    })
  }

  #stored(position: number): void {
    this.storedEnd = position
    if (this.copyRule) this.copyRule.stored(position)
    else this.#pipeline.confirm(position)
  }
}
