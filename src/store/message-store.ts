import { MqError } from '../base/errors.ts'
import { GroupClock } from '../base/group-clock.ts'
import { LossTolerantDisk } from '../base/host/worn/loss-tolerant-disk.ts'
import type { DiskSpace, Host } from '../base/host.ts'
import { unlessRemote } from '../base/not-loaded.ts'
import { runToEnd, type Steps } from '../base/steps.ts'
import type { Turn } from '../base/turn.ts'
import { WatchedClock } from '../base/watched-clock.ts'
import { WorkSlices } from '../base/work-slices.ts'
import { AppendAdmission } from './append/append-admission.ts'
import { AppendPipeline } from './append/append-pipeline.ts'
import type { AppendPriority, SpaceReserves } from './append/append-priority.ts'
import type { ReplicationPolicy } from './append/durability.ts'
import type { MessageDraft } from './append/message-draft.ts'
import type { AppendWaiter } from './append/pending-appends.ts'
import type { StagedRecords, StagedSize } from './append/staged-records.ts'
import { StoreClock } from './append/store-clock.ts'
import { LogChecksums } from './checksums/log-checksums.ts'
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
import { TimeIndex } from './consume-queue/time-index.ts'
import { TopicDeletions } from './consume-queue/topic-deletions.ts'
import { LONG_NAMES } from './consume-queue/topic-folders.ts'
import { ExpiredQueues } from './copy/expired-queues.ts'
import { LogCopier } from './copy/log-copier.ts'
import { LogFollower } from './copy/log-follower.ts'
import { LogExcerpts } from './damage/log-excerpts.ts'
import { LogRepairWriter } from './damage/log-repair-writer.ts'
import type { Scrubber } from './damage/scrub/scrubber.ts'
import { storeScrubber } from './damage/scrub/store-scrubber.ts'
import { type ProducerMarkListener, Redispatch } from './dispatch/redispatch.ts'
import { FeatureLevel } from './feature-level.ts'
import { BlockCache } from './files/block-cache.ts'
import { EntryChecksums } from './files/entry-checksums.ts'
import { HandlePool } from './files/handle-pool.ts'
import { INDEX_FOLDER, QUEUES_FOLDER } from './files/store-layout.ts'
import { SyncReadPolicy } from './files/sync-read-policy.ts'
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
import { positionsWithChecksums } from './recovery/recovery-positions.ts'
import { StoreStart } from './recovery/store-start.ts'
import { DiskWatch, type TimerDeliveryStep } from './retention/disk-watch.ts'
import { RecordAges } from './retention/record-ages.ts'
import type { ReserveFile } from './retention/reserve-file.ts'
import { Retention } from './retention/retention.ts'
import { deletesForSpace, logSpaceOf, reservedMsOf } from './retention/retention-plan.ts'
import type { RetentionRules } from './retention/retention-rules.ts'
import type { Segments } from './segments/segments.ts'
import type { Tier } from './segments/tier.ts'
import { StoreLifecycle } from './store-lifecycle.ts'
import { storeLogFiles } from './store-log-files.ts'
import type { StoreOwner } from './store-owner.ts'
import { storeQueueLog } from './store-queue-log.ts'
import { storeSegments } from './store-segments.ts'
import { checkStoreSettings, type StoreSettings, undurableBytesOf } from './store-settings.ts'

/** The store of one broker. The constructor creates and connects its parts, and the methods are its operations. */
export class MessageStore {
  readonly settings: StoreSettings
  readonly features: FeatureLevel
  readonly log: CommitLog
  readonly segments: Segments
  readonly sealed: SealedRecords
  readonly checksums: LogChecksums
  readonly entryChecksums: EntryChecksums
  readonly timeIndex: TimeIndex<ConsumeQueue>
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
  readonly repairWriter: LogRepairWriter
  readonly logGuard: LogGuard
  readonly deletions: TopicDeletions
  readonly delayLevels: DelayLevels
  readonly tagsCode: TagsCode
  /** The machine's clock. Detects when the clock is set. */
  readonly clock: WatchedClock
  /** The clock shared by the broker group, on which `clock` is based. File times use the machine's own clock. */
  readonly groupClock: GroupClock
  readonly time: StoreClock
  /** The callbacks of the broker that runs this store. Set when the store is opened. */
  owner: StoreOwner = {}
  /** Set before `open` if the broker has a bucket. */
  tier: Tier | undefined
  /** Decides when locally stored messages are confirmed. Set before `open` if slaves copy the log. Default: at once. */
  copyRule: ReplicationPolicy | undefined
  /** Set if the store is closed before its broker has started, so that the signs of an earlier crash are kept. */
  isUnused = false
  /** End of the messages that are as durable on this machine as the flush mode requires. */
  storedEnd = 0
  readonly #host: Host
  readonly #logReader: LogReader
  readonly #lookup: RecordLookup
  readonly #records: QueueRecords
  readonly #pipeline: AppendPipeline
  readonly #checkpointer: CheckpointWriter
  readonly #retention: Retention
  readonly #admission: AppendAdmission
  readonly #diskWatch: DiskWatch
  readonly #redispatch: Redispatch
  readonly #missingEntries: MissingEntries
  readonly #lifecycle: StoreLifecycle
  readonly #storeStart: StoreStart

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
    // Look for lost data only in asynchronous reads, because a failed synchronous read is retried as one.
    const worn = new LossTolerantDisk(disk, logger, () => !quickReads.isReading)
    const handles = new HandlePool(worn, settings.handlesMax)
    const files = { disk: worn, handles }
    const cache = new BlockCache(settings.cacheBytesMax)
    const logFiles = storeLogFiles(worn, handles, settings)
    const undurableBytesMax = undurableBytesOf(host.processBytes ?? host.memoryBytes)
    this.log = new CommitLog(logFiles, settings.tailBytesMax, host.largeBuffers?.(), undurableBytesMax)
    const log = this.log
    const summedEnd = () => positionsWithChecksums(disk, rootDir, logger)
    this.checksums = new LogChecksums({ clock, disk: worn, logger, rootDir, log, summedEnd })
    this.entryChecksums = new EntryChecksums({ disk: worn, logger, rootDir, files: log.files })
    const { checksums, entryChecksums } = this
    const quickReads = new SyncReadPolicy(clock, disk, () => settings.readLimits.hotDistanceBytes)
    const damage = new LogDamage(host, rootDir, log, this.checksums.suspects)
    this.damage = damage
    const segments = storeSegments(host, this, handles)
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
    this.timeIndex = new TimeIndex<ConsumeQueue>({
      disk: worn,
      rootDir,
      logger,
      slices: new WorkSlices(clock),
      storedMsAt: (queue, offset) => this.search.storedMsAt(queue, offset),
      isNeeded: (queue, span) => span.end > queue.localStart && !sealed.hasTimes(queue, span),
    })
    const queueLog = storeQueueLog(this, {
      logger,
      holes,
      lookup: this.#lookup,
      start: () => this.#storeStart,
      checkpointer: () => this.#checkpointer,
      missing: () => this.#missingEntries,
    })
    this.queues = new ConsumeQueueTable({
      ...files,
      dir: QUEUES_FOLDER.pathIn(rootDir),
      fileBytes: settings.consumeQueueFileBytes,
      log: queueLog,
      cache,
      quick: quickReads,
      logger,
      onAccessFailed: (error) => this.#diskWatch.accessFailed(error),
      beforeShortened: () => {
        // Record the use of long names only after recovery, which finds only names that were recorded before.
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
      undurableBytesMax,
      onArrival: (queue) => this.owner.arrived?.(queue),
      onRolledBack: () => {
        if (!this.#pipeline.isCopy) this.deletions.rolledBack(host.log)
        this.owner.rolledBack?.()
      },
      onExtendFailed: () => this.#diskWatch.extendFailed(),
      beforeWrite: () => this.#diskWatch.beforeWrite(),
      onWriteFailed: (error) => {
        // Mark the failure now: earlier written data may be lost too, and the next datasync may be far off.
        if (this.log.hasFailedSync) this.#checkpointer.mark.set(this.log.durableEnd)
        this.#diskWatch.writeFailed(error)
        this.copyRule?.failed?.(error)
      },
    })
    this.#diskWatch = new DiskWatch({
      host,
      settings,
      log,
      onChange: () => this.#admission.update(),
      sortBytes: () => this.#retention.sortBytes,
      onMeasured: (freeBytes, isRefusing) => this.#retention.onDiskMeasured(freeBytes, isRefusing),
      ownsBlocks: () => !this.#pipeline.isCopy && !this.copyRule?.isRevocable,
    })
    const parts = { host, log, segments, queues, index, settings, checksums, entryChecksums }
    const deletionsFrom = (): number => this.#retention.deletionsFrom
    const keepConfirmed = (): void => this.copyRule?.keepConfirmed?.()
    this.#checkpointer = new CheckpointWriter({
      ...parts,
      pipeline: this.#pipeline,
      watch: this.#diskWatch,
      timeIndex: this.timeIndex,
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
      damage,
      inventory,
      queueEnds,
      deletionsFrom,
      before: keepConfirmed,
    })
    this.logGuard = new LogGuard({ host, worn, settings, holes, files: log.files, checkpointer })
    this.#retention = new Retention({
      endFile: () => this.#admission.isHealthy && this.#pipeline.endFile(),
      host,
      checkpointer,
      store: this,
      recordAges: new RecordAges({ store: this, storedMsAt: (offset) => this.#lookup.storedMsAt(offset) }),
      beforeDeletion: (minOffset) => this.logGuard.saveFoldersBeforeDeletion(minOffset),
      beforeFile: (end) => checksums.expire(end),
      afterDeletion: () => checkpointer.onSpaceFreed(),
      deleted: async () => {
        damage.trim()
        entryChecksums.expire()
        await this.owner.deleted?.()
        await inventory.expire(deletionsFrom(), new WorkSlices(clock))
      },
    })
    const unsaved = new UnsavedCopy(disk, rootDir)
    const rewriter = new LogRewriter(host, log, unsaved)
    this.#admission = this.#createAppendAdmission(rewriter)
    const onMark: ProducerMarkListener = (queue, queueOffset) => this.owner.marked?.(queue, queueOffset)
    this.#redispatch = new Redispatch({ queues, tagsCode: this.tagsCode, onCopiedMark: onMark })
    const redispatch = this.#redispatch
    this.#missingEntries = new MissingEntries({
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
      ...reads,
      logger,
      holes,
      damage,
      confirmedEnd,
      reader: logReader,
      tagsCode: this.tagsCode,
      deletedEnd: (topic) => this.deletions.all.get(topic) ?? 0,
    })
    const { entryAudit, entryRepair } = this.#records
    this.entryAudit = entryAudit
    this.scrubber = storeScrubber({ ...reads, entryAudit, entryRepair, search: this.search })
    this.reader = this.#records.reader(settings.readLimits, true)
    const catchUp =
      index &&
      new IndexCatchUp({ index, damage, commitLog: log, redispatch, confirmedEnd, clock, log: logger })
    checksums.onDamaged = (range) => holes.has(range.from) || damage.add(range)
    this.excerpts = new LogExcerpts({ log, checksums, damage, holes })
    this.repairWriter = new LogRepairWriter({
      log,
      checksums,
      damage,
      damaged,
      holes,
      cache,
      queues,
      redispatch,
      excerpts: this.excerpts,
      deletions: this.deletions,
      pipeline: this.#pipeline,
      indexAgain: (from) => catchUp?.repeatFrom(from),
      saveQueues: () => checkpointer.saveQueues(),
      isOpen: () => this.isOpen,
      spaceProblem: () => (this.#diskWatch.isOnlyAboveLimit ? undefined : this.#diskWatch.refusal),
    })
    const abort = new AbortFile(disk, rootDir, host)
    this.#storeStart = new StoreStart({
      ...parts,
      holes,
      damage,
      checkpointer,
      tagsCode: this.tagsCode,
      logGuard: this.logGuard,
      abort,
      unsaved,
      pipeline: this.#pipeline,
      onMark,
      watchedTopics: () => this.owner.watchedTopics?.(),
    })
    this.#lifecycle = new StoreLifecycle(this, {
      host,
      handles,
      abort,
      rewriter,
      catchUp,
      checkpointer,
      entryRepair,
      pipeline: this.#pipeline,
      retention: this.#retention,
      admission: this.#admission,
      watch: this.#diskWatch,
      start: this.#storeStart,
      onStored: (position) => this.#onLocallyStored(position),
    })
  }

  get retentionRules(): RetentionRules | undefined {
    return this.owner.retentionRules
  }

  /** Whether messages are kept for the bucket's retention time. Also on a replica with no bucket, as it may lead. */
  get isTiered(): boolean {
    return this.tier ? this.tier.isOn : this.owner.hasTieredGroup?.() === true
  }

  /** Whether a nearly full disk deletes messages before they expire. */
  get deletesForSpace(): boolean {
    return deletesForSpace(this.settings.retention, this.features.state)
  }

  /** Why messages are rejected now; undefined while they are accepted. */
  get refusal(): string | undefined {
    return this.#pipeline.refusal ?? this.#pipeline.groupRefusal
  }

  /** End offset of the last record that may be read. */
  get confirmedEnd(): number {
    return this.#pipeline.confirmedEnd
  }

  /** Log offset of the last checkpoint. No crash or power loss can lose anything before it. */
  get checkpointedEnd(): number {
    return this.#checkpointer.checkpointedOffset
  }

  /** Store time of the newest record. */
  get lastStoreTimestampMs(): number {
    return this.#pipeline.confirmedMs
  }

  /** Log offset before which the records of topics with default retention have expired. At most `log.minOffset`. */
  get expiredEnd(): number {
    return this.#retention.expiredEnd
  }

  /**
   * Locks the store's folder, recovers the store and starts it.
   * @throws MqError storeLocked, storeTooNew, storeUnreadable; the disk's error
   */
  open(): RecoveryReport {
    return runToEnd(this.opening())
  }

  /** Like `open`, in steps. If the caller abandons them, the folder is as after a kill, and unlocked. */
  opening(owner: StoreOwner = {}): Steps<RecoveryReport> {
    this.owner = owner
    return this.#lifecycle.opening()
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
    return this.#lifecycle.isOpen
  }

  /** Result of the recovery at the start. Undefined before `open`. */
  get recovery(): RecoveryReport | undefined {
    return this.#lifecycle.recovery
  }

  /** Why checkpoints are failing, and since when; undefined if the last one succeeded. */
  get checkpointFailure(): CheckpointWriter['failure'] {
    return this.#checkpointer.failure
  }

  /** Makes the messages before `position` readable and acknowledges them. Called by the `ReplicationPolicy`. */
  confirm(position: number): void {
    this.#pipeline.confirm(position)
  }

  /** Makes messages readable although too few slaves have them. Their producers get `replicaTimeout`. */
  confirmUncopied(position: number): void {
    this.#pipeline.answerUnconfirmed(position, 'replicaTimeout')
    this.#pipeline.confirm(position)
  }

  /** Answers the producers of under-replicated messages with `replicaTimeout`, but does not make them readable yet. */
  answerUncopied(position: number): void {
    this.#pipeline.answerUnconfirmed(position, 'replicaTimeout')
  }

  /** Makes this store refuse messages because other replicas cannot store them. Pass `space` for full disks. */
  refuseForGroup(reason: string | undefined, space?: SpaceReserves): void {
    this.#pipeline.groupRefusal = reason && reason + (space ? this.#retention.advice : '')
    this.#admission.groupSpace = space
  }

  /** Number and total size of the records replicated from another log since the start. */
  get copied(): AppendPipeline['copied'] {
    return this.#pipeline.copied
  }

  /** Log offset of the last confirmed record; -1 when there is none. */
  get lastRecordAt(): number {
    return this.#pipeline.confirmedRecordAt
  }

  /** Makes this store a replica: from now on, only `LogCopier` can append. */
  refuseLocalAppends(): void {
    this.#pipeline.isCopy = true
  }

  /** Why replicated records are refused, if they are. A full disk takes them if only they can free its space. */
  get copyRefusal(): string | undefined {
    return this.hasSpareSpace && this.retentionRules?.needsSpareSpace ? undefined : this.refusal
  }

  /** Continues this log with that of another machine. From now on, nothing else can be appended. */
  copyLog(): LogCopier {
    const { checksums, damage, damaged, log } = this
    this.refuseLocalAppends()
    return new LogCopier({
      log,
      checksums,
      damage,
      pipeline: this.#pipeline,
      redispatch: this.#redispatch,
      admit: (append) =>
        this.copyRefusal === this.refusal ? append() : this.#admission.despiteFullDisk(append),
      isDeleted: (record) => this.deletions.isDeleted(record),
      onDamaged: ({ bytes, count, physicalOffset, queueId, queueOffset, reason, topic }) =>
        damaged.reportSkipped({ topic, queueId, queueOffset, count, physicalOffset, bytes, reason }),
    })
  }

  /** Returns the object through which a Raft member appends to the log and confirms committed records. */
  followLog(): LogFollower {
    const { log, time } = this
    return new LogFollower({
      log,
      time,
      pipeline: this.#pipeline,
      redispatch: this.#redispatch,
      admission: this.#admission,
      mark: this.#checkpointer.mark,
    })
  }

  /** Transfers the end offsets of queues that have no message in the log between replicas. */
  get expiredQueues(): ExpiredQueues {
    return new ExpiredQueues({
      store: this,
      logger: this.#host.log,
      queues: this.queues,
      clock: this.clock,
      save: () => this.#checkpointer.saveQueues(),
    })
  }

  /** Makes the empty log start at this offset, where the log of the replica to be copied starts. */
  beginAt(offset: number): void {
    this.log.open(offset, offset)
    this.#pipeline.confirmedEnd = offset
    this.storedEnd = offset
  }

  /** Extends the log to another replica's log end. The added range waits for a repair. */
  extendTo(end: number): void {
    this.repairWriter.extendTo(end)
    this.beginAt(end)
  }

  /**
   * Appends a message, and returns its log offset.
   * @param priority lets the record use reserved space. Default: a full disk refuses it
   */
  append(
    draft: MessageDraft,
    waiter: AppendWaiter | undefined,
    token: number,
    priority?: AppendPriority,
  ): number {
    if (priority === undefined || this.refusal === undefined)
      return this.#pipeline.append(draft, waiter, token)
    return this.#appendWithPriority(priority, draft, waiter, token)
  }

  /** A separate method, because V8 would otherwise allocate this closure's context in every call of `append`. */
  #appendWithPriority(
    priority: AppendPriority,
    draft: MessageDraft,
    waiter: AppendWaiter | undefined,
    token: number,
  ): number {
    return this.withPriority(priority, () => this.#pipeline.append(draft, waiter, token))
  }

  /** Runs `append` so that all its appends have this priority on a full disk. */
  withPriority<Result>(priority: AppendPriority | undefined, append: () => Result): Result {
    return priority === undefined ? append() : this.#admission.withPriority(priority, append)
  }

  /** Append priority for due timer messages on a full disk that deletes nothing: undelivered, they keep their file. */
  priorityIfHoldingLog(step: TimerDeliveryStep): AppendPriority | undefined {
    return this.refusal === undefined || this.deletesForSpace ? undefined : step
  }

  /** @throws MqError notWritable if a dead letter of this size would use the space kept for acks, here or on slaves */
  requireSpaceToCopy(bodyBytes: number): void {
    if (this.#diskWatch.lacksSpaceToCopy(bodyBytes))
      throw new MqError('notWritable', this.refusal ?? 'the disk is nearly full')
  }

  /** Like `append`, but never throws `busy`. Requires an earlier `append` or `reserve` in this turn. */
  appendAccepted(draft: MessageDraft, waiter: AppendWaiter): number {
    return this.#pipeline.appendAccepted(draft, waiter, 0)
  }

  /** Whether a write has failed, or would fail, for lack of disk space. */
  get isOutOfSpace(): boolean {
    return this.#diskWatch.isOutOfSpace
  }

  /** The file that reserves disk space for the journal of the metadata tables. */
  get journalReserve(): Pick<ReserveFile, 'moveTo' | 'sizeBytes'> {
    return this.#diskWatch.journalReserve
  }

  /** Whether the disk has room for a few small records that end something, such as transaction markers. */
  get hasSomeSpace(): boolean {
    return this.#admission.isHealthy && this.#diskWatch.hasSomeSpace
  }

  /** Whether new messages are refused, but the disk still has room for consumers' acknowledgements and retries. */
  get hasSpareSpace(): boolean {
    return this.#admission.isHealthy && this.#diskWatch.hasSpareSpace
  }

  /** Whether the disk space above the usage limit is nearly or fully used up. */
  get isSpareSpaceLow(): boolean {
    return this.#diskWatch.isSpareSpaceLow
  }

  /** Starts a large batch that is encoded outside the log. The caller must `release` the result. */
  stage(size: StagedSize): StagedRecords {
    return this.#pipeline.stage(size)
  }

  /** Appends all staged messages or none, and returns their log offsets. */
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

  /** Whether the record at this queue offset is known to be lost. Such a record was already counted and logged. */
  isRecordLost(queue: ConsumeQueue, queueOffset: number): boolean {
    return this.#records.entryRepair.isRecordLost(queue, queueOffset)
  }

  /**
   * Repairs a queue entry whose record a reader has found to be wrong. When this resolves, the record can be read, or
   * is known to be lost.
   * @throws the disk's error
   */
  repair(queue: ConsumeQueue, queueOffset: number): Promise<void> {
    return this.#records.entryRepair.repair(queue, queueOffset)
  }

  /**
   * Counts and logs a damaged record that was found in another way than through its queue.
   * @throws AwaitsRepair
   */
  reportDamagedRecord(queue: ConsumeQueue, queueOffset: number, reason: string): void {
    this.#records.entryRepair.markLost(queue, queueOffset, reason || 'there is no record')
  }

  /** Store time of a message appended now, in ms since 1970. */
  get nextStoreTimestampMs(): number {
    return this.#pipeline.nextStoreMs
  }

  /** Updates the store time of this turn, because a turn may take long and delays count from the store time. */
  renewStoreTime(): void {
    this.#pipeline.renewStoreTime()
  }

  /** Reserves `bytes` in one log file, so that a batch is stored completely or not at all. */
  reserve(bytes: number): void {
    this.#pipeline.reserve(bytes)
  }

  /** Returns the message at a log offset, if there is one. */
  recordAt(physicalOffset: number): Buffer | undefined {
    return this.#records.messages.at(physicalOffset)
  }

  /** Returns the message at a log offset without reading the bucket, so a record only there can count as missing. */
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
   * @returns undefined when they have expired, or are remote
   * @throws the disk's error
   */
  loadRecord(physicalOffset: number, bytes: number): Promise<Buffer | undefined> {
    return this.search.loadRecord(physicalOffset, bytes)
  }

  /** Store time of the record of a queue entry; undefined when the log does not have it. */
  storedMsOf(entry: EntryFields): number | undefined {
    return this.#lookup.storedMsOf(entry)
  }

  /** Store time of the record that begins at a log offset, if there is one. */
  storedMsAt(offset: number): number | undefined {
    return this.#lookup.storedMsAt(offset)
  }

  /** Store time of the oldest record; undefined when there is none. */
  earliestStoredMs(): number | undefined {
    return this.#lookup.earliestStoredMs()
  }

  /** Approximate log offset for a time: all earlier records were stored before it, and the first later one is near. */
  logOffsetByTime(timestampMs: number): number {
    const offset = this.#lookup.logOffsetByTime(timestampMs)
    return offset > this.log.minOffset ? offset : this.expiredEnd
  }

  /** Extends a queue to an offset that consumers have already reached, if recovery may have lost the queue's end. */
  extendQueueTo(topic: string, queueId: number, queueOffset: number): void {
    this.#storeStart.extendQueueTo({ topic, queueId }, queueOffset, this.recovery?.lostCountMax ?? 0)
  }

  /**
   * Deletes the queues of one or more topics. Their records stay in the log until they expire.
   * @throws the disk's error
   */
  deleteTopic(...topics: string[]): void {
    this.deletions.delete(...topics)
  }

  /** Frees the space of expired and deleted messages now, at any hour. Returns the number of deleted log files. */
  deleteExpired(): Promise<number> {
    return this.#retention.run(true)
  }

  /** Store time before which records are older than `retentionMs`. Time added by a wrong clock does not count. */
  expiryTime(retentionMs: number): number {
    return this.#retention.expiryTime(retentionMs)
  }

  /** Default retention time, for topics without their own setting. */
  get keptMs(): number {
    const { retention } = this.settings
    return Math.max(
      reservedMsOf(retention),
      this.tier || this.isTiered ? (retention.tieredHours ?? 0) * 3_600_000 : 0,
    )
  }

  /** Called when the bucket (`tier`) has new uploaded segments, or a new reason to refuse messages. */
  tierChanged(): void {
    this.#admission.update()
    this.#retention.hurry()
  }

  /** Whether the disk is so full that unexpired messages would have to be deleted. */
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

  /** Makes all confirmed messages durable before a stop, and records that for the next start. */
  markSynced(syncTables: () => Promise<boolean>): Promise<void> {
    return this.#lifecycle.markSynced(syncTables)
  }

  /** Finishes all work, makes everything durable and unlocks the folder. `isPatient`: waits minutes for the disk. */
  close({ isPatient = false } = {}): Promise<void> {
    return this.#lifecycle.close(isPatient)
  }

  #createAppendAdmission(rewriter: LogRewriter): AppendAdmission {
    return new AppendAdmission({
      logger: this.#host.log,
      log: this.log,
      pipeline: this.#pipeline,
      rewriter,
      mark: this.#checkpointer.mark,
      fullDisk: () => this.#diskWatch.refusalWith(this.#retention),
      fenced: () => this.tier?.refusal,
      onRefusal: () => this.copyRule?.refuses?.(),
      space: this.#diskWatch,
    })
  }

  #onLocallyStored(position: number): void {
    this.storedEnd = position
    if (this.tier || this.retentionRules?.needsSpareSpace) this.#diskWatch.checkIfGrown()
    if (this.copyRule) this.copyRule.stored(position)
    else this.#pipeline.confirm(position)
  }
}
