import { GroupClock } from '../base/group-clock.ts'
import { WornDisk } from '../base/host/worn/worn-disk.ts'
import type { Host } from '../base/host.ts'
import type { Steps } from '../base/steps.ts'
import type { Turn } from '../base/turn.ts'
import { WatchedClock } from '../base/watched-clock.ts'
import { WorkSlices } from '../base/work-slices.ts'
import { AppendPipeline } from './append/append-pipeline.ts'
import type { CopyRule } from './append/durability.ts'
import { Intake } from './append/intake.ts'
import { StoreClock } from './append/store-clock.ts'
import { LogChecksums } from './checksums/log-checksums.ts'
import { CommitLog } from './commit-log/commit-log.ts'
import { LogDamage } from './commit-log/log-damage.ts'
import { LogHoles } from './commit-log/log-holes.ts'
import { LogReader } from './commit-log/log-reader.ts'
import { LogRewriter } from './commit-log/log-rewriter.ts'
import { UnsavedCopy } from './commit-log/unsaved-copy.ts'
import type { ConsumeQueue } from './consume-queue/consume-queue.ts'
import { ConsumeQueueTable } from './consume-queue/consume-queue-table.ts'
import { DelayLevels } from './consume-queue/delay-levels.ts'
import { TagsCode } from './consume-queue/tags-code.ts'
import { TimeIndex } from './consume-queue/time-index.ts'
import { TopicDeletions } from './consume-queue/topic-deletions.ts'
import { LONG_NAMES } from './consume-queue/topic-folders.ts'
import { LogExcerpts } from './damage/log-excerpts.ts'
import { LogMender } from './damage/log-mender.ts'
import { type MarkListener, Redispatch } from './dispatch/redispatch.ts'
import { FeatureLevel } from './feature-level.ts'
import { BlockCache } from './files/block-cache.ts'
import { EntryChecksums } from './files/entry-checksums.ts'
import { HandlePool } from './files/handle-pool.ts'
import { QuickReads } from './files/quick-reads.ts'
import { INDEX_FOLDER, QUEUES_FOLDER } from './files/store-layout.ts'
import { IndexService } from './index/index-service.ts'
import { AsyncLookup } from './read/async-lookup.ts'
import { DamagedRecords } from './read/damaged-records.ts'
import type { EntryAudit } from './read/entry-audit.ts'
import type { MessageReader } from './read/message-reader.ts'
import { QueueRecords } from './read/queue-records.ts'
import { RecordLookup } from './read/record-lookup.ts'
import { SealedRecords } from './read/sealed-records.ts'
import { AbortFile } from './recovery/abort-file.ts'
import { saveBatchMark } from './recovery/batch-mark.ts'
import { CheckpointWriter } from './recovery/checkpoint-writer.ts'
import { IndexCatchUp } from './recovery/index-catch-up.ts'
import { LogGuard } from './recovery/log-guard.ts'
import { MissingEntries } from './recovery/missing-entries.ts'
import { summedPositions } from './recovery/recovery-positions.ts'
import { StoreStart } from './recovery/store-start.ts'
import { DiskWatch } from './retention/disk-watch.ts'
import type { Keeper } from './retention/keeper.ts'
import { RecordAges } from './retention/record-ages.ts'
import { type HolderSurvey, Retention } from './retention/retention.ts'
import { deletesForSpace } from './retention/retention-plan.ts'
import type { Scrubber } from './damage/scrub/scrubber.ts'
import { storeScrubber } from './damage/scrub/store-scrubber.ts'
import type { Segments } from './segments/segments.ts'
import type { Tier } from './segments/tier.ts'
import { storeLogFiles } from './store-log-files.ts'
import { storeQueueLog } from './store-queue-log.ts'
import { storeSegments } from './store-segments.ts'
import { checkStoreSettings, type StoreSettings, undurableBytesOf } from './store-settings.ts'

/** Creates the parts of a `MessageStore`, and connects them with each other and with the broker's callbacks. */
export abstract class StoreParts {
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
  readonly mender: LogMender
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
  /** Set by the broker. */
  holders: HolderSurvey | undefined
  /** Set before `open` if the broker has a bucket. */
  tier: Tier | undefined
  /** Whether another replica has written to a bucket. Set by the broker. */
  hasTieredGroup: () => boolean = () => false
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
  protected readonly host: Host
  protected readonly handles: HandlePool
  protected readonly logReader: LogReader
  protected readonly lookup: RecordLookup
  protected readonly records: QueueRecords
  protected readonly pipeline: AppendPipeline
  protected readonly checkpointer: CheckpointWriter
  protected readonly retention: Retention
  protected readonly rewriter: LogRewriter
  protected readonly intake: Intake
  protected readonly watch: DiskWatch
  protected readonly catchUp: IndexCatchUp | undefined
  protected readonly redispatch: Redispatch
  readonly #missing: MissingEntries
  protected readonly abort: AbortFile
  protected readonly start: StoreStart

  /** @throws MqError badSetting when sizes do not fit their formats */
  // biome-ignore lint/complexity/noExcessiveLinesPerFunction: creates the parts, one after the other
  constructor(
    host: Host,
    turn: Turn,
    settings: StoreSettings,
    groupClock: GroupClock = new GroupClock(host.clock),
  ) {
    checkStoreSettings(settings)
    this.host = host
    this.settings = settings
    this.features = new FeatureLevel(host, settings.rootDir)
    const { clock, disk, log: logger } = host
    this.groupClock = groupClock
    this.clock = new WatchedClock(groupClock)
    this.time = new StoreClock(this.clock)
    this.clock.onSet(() => this.pipeline.clockSet())
    const { rootDir, index: shape } = settings
    // a failed synchronous read is repeated asynchronously, and only then checked for lost data
    const worn = new WornDisk(disk, logger, () => !quickReads.isReading)
    this.handles = new HandlePool(worn, settings.handlesMax)
    const files = { disk: worn, handles: this.handles }
    const cache = new BlockCache(settings.cacheBytesMax)
    const logFiles = storeLogFiles(worn, this.handles, settings)
    const undurableBytesMax = undurableBytesOf(host.processBytes ?? host.memoryBytes)
    this.log = new CommitLog(logFiles, settings.tailBytesMax, host.largeBuffers?.(), undurableBytesMax)
    const log = this.log
    const summedEnd = () => summedPositions(disk, rootDir, logger)
    this.checksums = new LogChecksums({ clock, disk: worn, logger, rootDir, log, summedEnd })
    this.entryChecksums = new EntryChecksums({ disk: worn, logger, rootDir, files: log.files })
    const { checksums, entryChecksums } = this
    const quickReads = new QuickReads(clock, disk, () => settings.readLimits.hotDistanceBytes)
    const damage = new LogDamage(host, rootDir, log, this.checksums.suspects)
    this.damage = damage
    const segments = storeSegments(host, this, this.handles)
    this.segments = segments
    this.delayLevels = new DelayLevels(settings.delayLevels)
    this.tagsCode = new TagsCode(this.delayLevels)
    this.sealed = new SealedRecords(segments, this.tagsCode)
    const holes = new LogHoles({ disk, rootDir, log: logger, files: log.files, damage })
    const logReader = new LogReader(log, cache, quickReads, settings.readLimits)
    this.logReader = logReader
    const confirmedEnd = (): number => this.pipeline.confirmedEnd
    this.damaged = new DamagedRecords(logger)
    const { damaged, sealed } = this
    this.lookup = new RecordLookup({ sealed, log, holes, damage, reader: logReader, damaged, confirmedEnd })
    const messages = () => this.records.messages
    this.search = new AsyncLookup({
      sealed,
      messages,
      log,
      holes,
      reader: logReader,
      lookup: this.lookup,
      quick: quickReads,
    })
    this.timeIndex = new TimeIndex<ConsumeQueue>({
      ...{ disk: worn, rootDir, logger, slices: new WorkSlices(clock) },
      storedMsAt: (queue, offset) => this.search.storedMsAt(queue, offset),
      isNeeded: (queue, span) => span.end > queue.localStart && !sealed.hasTimes(queue, span),
    })
    const queueLog = storeQueueLog(this, {
      ...{ logger, holes, lookup: this.lookup },
      ...{ start: () => this.start, checkpointer: () => this.checkpointer, missing: () => this.#missing },
    })
    this.queues = new ConsumeQueueTable({
      ...files,
      dir: QUEUES_FOLDER.pathIn(rootDir),
      fileBytes: settings.consumeQueueFileBytes,
      log: queueLog,
      cache,
      quick: quickReads,
      logger,
      onAccessFailed: (error) => this.watch.accessFailed(error),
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
    this.pipeline = new AppendPipeline({
      log,
      queues,
      index,
      time: this.time,
      turn,
      logger,
      appendsCrc: settings.appendsCrc,
      syncWriteBytesMax: settings.syncWriteBytesMax,
      undurableBytesMax,
      onArrival: (queue) => this.onArrival(queue),
      onRolledBack: () => {
        if (!this.pipeline.isCopy) this.deletions.rolledBack(host.log)
        this.onRolledBack()
      },
      onExtendFailed: () => this.watch.extendFailed(),
      beforeWrite: () => this.watch.beforeWrite(),
      onWriteFailed: (error) => {
        // earlier written data may be lost too, and the next datasync may be long in coming
        if (this.log.isSuspect) this.checkpointer.mark.set(this.log.durableEnd)
        this.watch.writeFailed(error)
        this.copyRule?.failed?.(error)
      },
    })
    this.watch = new DiskWatch({
      host,
      settings,
      log,
      onChange: () => this.intake.update(),
      sortBytes: () => this.retention.sortBytes,
      onMeasured: (freeBytes, isRefusing) => this.retention.measured(freeBytes, isRefusing),
      ownsBlocks: () => !this.pipeline.isCopy && !this.copyRule?.isRevocable,
    })
    const parts = { host, log, segments, queues, index, settings, checksums, entryChecksums }
    const deletionsFrom = (): number => this.retention.deletionsFrom
    const keepConfirmed = (): void => this.copyRule?.keepConfirmed?.()
    this.checkpointer = new CheckpointWriter({
      ...parts,
      pipeline: this.pipeline,
      watch: this.watch,
      timeIndex: this.timeIndex,
      beforePositions: () => {
        keepConfirmed()
        if (queues.hasBatches) saveBatchMark(disk, rootDir, this.features.state.used)
      },
      deletionsFrom,
    })
    const checkpointer = this.checkpointer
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
    this.retention = new Retention({
      endFile: () => this.intake.isSound && this.pipeline.endFile(),
      ...{ host, checkpointer, store: this },
      recordAges: new RecordAges({ store: this, storedMsAt: (offset) => this.lookup.storedMsAt(offset) }),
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
    const unsaved = new UnsavedCopy(disk, rootDir)
    this.rewriter = new LogRewriter(host, log, unsaved)
    this.intake = this.#makeIntake()
    const onMark: MarkListener = (queue, queueOffset) => this.onMark(queue, queueOffset)
    this.redispatch = new Redispatch({ queues, tagsCode: this.tagsCode, onCopiedMark: onMark })
    const redispatch = this.redispatch
    this.#missing = new MissingEntries({
      log,
      damage,
      queueLog,
      checkpointedEnd: () => this.checkpointedEnd,
      logger,
      redispatch,
      queues,
    })
    const reads = { ...parts, sealed, clock, damaged, redispatch, lookup: this.lookup }
    this.records = new QueueRecords({
      ...{ ...reads, logger, holes, damage, confirmedEnd, reader: logReader, tagsCode: this.tagsCode },
      deletedEnd: (topic) => this.deletions.all.get(topic) ?? 0,
    })
    const { entryAudit, entryRepair } = this.records
    this.entryAudit = entryAudit
    this.scrubber = storeScrubber({ ...reads, entryAudit, entryRepair, search: this.search })
    this.reader = this.records.reader(settings.readLimits, true)
    this.catchUp =
      index &&
      new IndexCatchUp({ index, damage, commitLog: log, redispatch, confirmedEnd, clock, log: logger })
    checksums.onDamaged = (range) => holes.has(range.from) || damage.add(range)
    this.excerpts = new LogExcerpts({ log, checksums, damage, holes })
    this.mender = new LogMender({
      ...{ log, checksums, damage, damaged, holes, cache, queues, redispatch },
      ...{ excerpts: this.excerpts, deletions: this.deletions, pipeline: this.pipeline },
      indexAgain: (from) => this.catchUp?.repeatFrom(from),
      saveQueues: () => checkpointer.saveQueues(),
      isOpen: () => this.isOpen,
      spaceProblem: () => (this.watch.isOnlyAboveLimit ? undefined : this.watch.refusal),
    })
    this.abort = new AbortFile(disk, rootDir, host)
    this.start = new StoreStart({
      ...{ ...parts, holes, damage, checkpointer, tagsCode: this.tagsCode, logGuard: this.logGuard },
      ...{ abort: this.abort, unsaved, pipeline: this.pipeline, onMark },
      watchedTopics: () => this.watchedTopics?.(),
    })
  }

  abstract get isOpen(): boolean
  abstract recordOf(queue: ConsumeQueue, queueOffset: number): Buffer | undefined

  /** Whether messages stay for the time of the bucket. A replica that lacks its URL can still lead, so it keeps them too. */
  get isTiered(): boolean {
    return this.tier ? this.tier.isOn : this.hasTieredGroup()
  }

  /** Whether a nearly full disk deletes messages before they expire. */
  get deletesForSpace(): boolean {
    return deletesForSpace(this.settings.retention, this.features.state)
  }

  /** Why messages are rejected now; undefined while they are accepted. */
  get refusal(): string | undefined {
    return this.pipeline.refusal ?? this.pipeline.groupRefusal
  }

  /** End offset of the last record that may be read. */
  get confirmedEnd(): number {
    return this.pipeline.confirmedEnd
  }

  /** Log offset before which no crash or power loss takes anything back. */
  get checkpointedEnd(): number {
    return this.checkpointer.notedOffset
  }

  /** Store time of the newest record. */
  get lastStoreTimestampMs(): number {
    return this.pipeline.confirmedMs
  }

  /** Log offset from which on the records of topics without a retention setting exist. At most `log.minOffset`. */
  get expiredEnd(): number {
    return this.retention.expiredEnd
  }

  #makeIntake(): Intake {
    return new Intake({
      logger: this.host.log,
      log: this.log,
      pipeline: this.pipeline,
      rewriter: this.rewriter,
      mark: this.checkpointer.mark,
      fullDisk: () => this.watch.refusalWith(this.retention),
      fenced: () => this.tier?.refusal,
      onRefusal: () => this.copyRule?.refuses?.(),
    })
  }
}
