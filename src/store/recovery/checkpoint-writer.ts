import { isDiskFull, MqError, messageOf } from '../../base/errors.ts'
import type { Host, Timer } from '../../base/host.ts'
import type { SavedState } from '../../base/saved-state.ts'
import { StepRunner, type Steps } from '../../base/steps.ts'
import { WorkSlices } from '../../base/work-slices.ts'
import type { AppendPipeline } from '../append/append-pipeline.ts'
import type { LogChecksums } from '../checksums/log-checksums.ts'
import type { CommitLog } from '../commit-log/commit-log.ts'
import { SYNC_FAILED_FILE, SyncFailureMark } from '../commit-log/sync-failure-mark.ts'
import type { ConsumeQueueTable } from '../consume-queue/consume-queue-table.ts'
import { QUEUE_ENDS_FILE, QueueEnds } from '../consume-queue/queue-ends.ts'
import { INVENTORY_FILE, QueueInventory } from '../consume-queue/queue-inventory.ts'
import type { EntryChecksums } from '../files/entry-checksums.ts'
import type { IndexPosition, IndexService } from '../index/index-service.ts'
import type { DiskWatch } from '../retention/disk-watch.ts'
import type { StoreSettings } from '../store-settings.ts'
import { positionsMatchingLog } from './foreign-log.ts'
import { POSITIONS_FILE, type Positions, usablePositions } from './recovery-positions.ts'
import { CHECKPOINT_FILE, writeCheckpoint } from './rocketmq-checkpoint.ts'

/** How often to check whether a checkpoint is due early. */
const CHECK_INTERVAL_MS = 1000

const QUEUES_PER_SLICE = 4096
const CHECKPOINT_INTERVAL_MS = 10_000

/** A checkpoint is due early after this many new log bytes, because recovery after a kill must scan them. */
const CHECKPOINT_BYTES = 128 * 1024 * 1024

/** Maximum share of time for checkpoints. With very many queues they take long, and the disk has other work. */
const CHECKPOINT_TIME_FRACTION = 1 / 4

/**
 * Maximum fraction of time for checkpoints while few messages arrive. The pause is capped by the next constant, because
 * a longer one would leave too much to save at a stop.
 */
const IDLE_CHECKPOINT_TIME_FRACTION = 1 / 20
const IDLE_PAUSE_MS_MAX = 30_000

const NO_INDEX: IndexPosition = { file: '', nextEntry: 1, endOffset: 0, endMs: 0, logEnd: 0 }
export const NOTHING_DISPATCHED: Positions = {
  dispatched: 0,
  index: NO_INDEX,
  lastStoreTimestampMs: 0,
  lastRecordAt: -1,
}

/**
 * Every ten seconds, or sooner with many new messages, writes queue entries to their files, makes
 * everything durable, and saves the positions reached. Not more often: after a kill, the start
 * dispatches the log from the last checkpoint on, even if queue files have more, and with very many
 * queues each write is only 20 bytes long.
 */
export class CheckpointWriter {
  /** Lists the existing queues and the deleted topics. */
  readonly inventory: QueueInventory
  /** Ends of queues at the last checkpoint. */
  readonly queueEnds: QueueEnds
  /** Marker file that reports a failed datasync to the next process. The next successful checkpoint clears it. */
  readonly mark: SyncFailureMark
  /** Log offset of the last checkpoint: all earlier records are dispatched durably, so no recovery begins before it. */
  checkpointedOffset = 0
  /**
   * Why the last checkpoints have failed, and the monotonic time of the first of them; undefined if
   * the last one succeeded.
   */
  failure: { readonly reason: string; readonly sinceMs: number } | undefined
  readonly #host: Host
  readonly #log: CommitLog
  readonly #checksums: LogChecksums
  readonly #entryChecksums: EntryChecksums
  readonly #timeIndex: { save(): Promise<void> }
  readonly #queues: ConsumeQueueTable
  readonly #index: IndexService | undefined
  readonly #pipeline: AppendPipeline
  readonly #diskWatch: DiskWatch
  readonly #settings: StoreSettings
  readonly #positions: SavedState<Positions>
  readonly #beforePositions: () => void
  readonly #deletionsFrom: () => number
  #checkTimer: Timer | undefined
  #checkpointTimer: Timer | undefined
  #isRunning = false
  /** Whether the last checkpoint failed because the disk was full. */
  #lacksDiskSpace = false
  /** Monotonic time before which no early checkpoint begins. */
  #pausedUntilMs = 0
  #isStopped = false
  #isAbandoned = false
  #running: Promise<void> = Promise.resolve()

  constructor(parts: {
    host: Host
    log: CommitLog
    checksums: LogChecksums
    entryChecksums: EntryChecksums
    timeIndex: { save(): Promise<void> }
    queues: ConsumeQueueTable
    index: IndexService | undefined
    pipeline: AppendPipeline
    watch: DiskWatch
    settings: StoreSettings
    /** Called just before a checkpoint saves its recovery positions. */
    beforePositions: () => void
    /** Returns the log offset before which topic deletions can be forgotten. */
    deletionsFrom: () => number
  }) {
    this.#deletionsFrom = parts.deletionsFrom
    this.#beforePositions = parts.beforePositions
    this.#host = parts.host
    this.#log = parts.log
    this.#checksums = parts.checksums
    this.#entryChecksums = parts.entryChecksums
    this.#timeIndex = parts.timeIndex
    this.#queues = parts.queues
    this.#index = parts.index
    this.#pipeline = parts.pipeline
    this.#diskWatch = parts.watch
    this.#settings = parts.settings
    const { disk, log } = parts.host
    const { rootDir } = parts.settings
    this.inventory = new QueueInventory(disk, INVENTORY_FILE.pathIn(rootDir))
    this.queueEnds = new QueueEnds(disk, QUEUE_ENDS_FILE.pathIn(rootDir))
    this.#positions = POSITIONS_FILE.in(disk, rootDir)
    this.mark = new SyncFailureMark(disk, log, SYNC_FAILED_FILE.pathIn(rootDir))
  }

  /**
   * Offset from which on the files of the log must be kept, because the next start would begin
   * there. If the disk is too full for a checkpoint, the oldest file may be deleted in any case:
   * nothing else frees space, and a start scans the whole log if it begins after the saved
   * position.
   */
  get neededFrom(): number {
    return this.#lacksDiskSpace
      ? Math.max(this.checkpointedOffset, this.#log.files.starts[1] ?? 0)
      : this.checkpointedOffset
  }

  /** Called after files were deleted. Retries a checkpoint that had no space. */
  onSpaceFreed(): void {
    if (this.#lacksDiskSpace && !this.#isRunning && !this.#isStopped) this.#beginCheckpoint()
  }

  /** Writes a checkpoint now, because a log file cannot be deleted before it. Never rejects. */
  async hurry(): Promise<void> {
    await this.#running
    if (!this.#isRunning && !this.#isStopped && !this.failure) this.#beginCheckpoint()
    await this.#running
  }

  /** The last saved positions; undefined when there are none, or when they are damaged. */
  readPositions(): Positions | undefined {
    return usablePositions(this.#positions, this.#host.log)
  }

  /** Returns the saved positions if they belong to this log. Otherwise resets them and returns undefined. */
  validPositions(positions: Positions | undefined): Positions | undefined {
    const store = { disk: this.#host.disk, place: this.#settings, files: this.#log.files }
    if (!positions || positionsMatchingLog(store, positions)) return positions
    this.#host.log.warn(positions, 'the saved positions belong to another log; scanning the store')
    // Reset the positions now, so that the next start does not use them if this scan is interrupted.
    this.replacePositions(NOTHING_DISPATCHED)
    return undefined
  }

  /** Whether the message at the saved end of a queue has expired. */
  hasExpired(topic: string, queueId: number): boolean {
    const { minOffset } = this.#log
    return minOffset > 0 && (this.queueEnds.of(topic, queueId)?.lastRecordAt ?? minOffset) < minOffset
  }

  /** Whether any queue that the inventory lists has lost its files. */
  *areQueuesMissing(isThorough: (topic: string) => boolean): Steps<boolean> {
    const missing = yield* this.inventory.missing(this.#queues, isThorough, (topic, id) =>
      this.hasExpired(topic, id),
    )
    const some = { missing: missing.slice(0, 10), count: missing.length }
    if (missing.length > 0) this.#host.log.warn(some, 'queues have lost their files; rebuilding them')
    return missing.length > 0
  }

  /** Resets the checkpoint to "nothing dispatched", before the queues are rebuilt from the whole log. */
  queuesLost(positions: Positions | undefined): void {
    const { index, lastStoreTimestampMs } = positions ?? NOTHING_DISPATCHED
    this.replacePositions({ ...NOTHING_DISPATCHED, index, lastStoreTimestampMs })
  }

  /** Saves positions durably and replaces all earlier ones. */
  replacePositions(positions: Positions): void {
    // Write twice, so that the `.bak` file is replaced too.
    this.#positions.replaceSync(positions)
    this.#positions.replaceSync(positions)
  }

  /** Lowers the saved positions before the log is truncated, so that the next start checks the last file again. */
  goBackTo(logEnd: number): void {
    const { commitLogFileBytes } = this.#settings
    const from = Math.max(Math.ceil(logEnd / commitLogFileBytes) - 1, 0) * commitLogFileBytes
    const noted = this.readPositions()
    if (noted && noted.dispatched > from)
      this.replacePositions({ ...noted, dispatched: from, lastRecordAt: -1 })
  }

  start(): void {
    this.#scheduleCheck()
    this.#scheduleCheckpoint(CHECKPOINT_INTERVAL_MS)
  }

  /**
   * Called after recovery, when only the log is durable. The first checkpoint makes the rest durable.
   * @param noted the saved checkpoint positions; undefined when none fit the log
   */
  recovered(noted: Positions | undefined): void {
    // The previous process may have been killed before it synced a queue's folder and listed the queue.
    const unlisted = [...this.#queues.open()].filter(
      (queue) => !queue.files.isEmpty && !this.inventory.has(queue),
    )
    for (const queue of unlisted) this.#queues.writes.markDirsUnsynced(queue)
    this.#queues.writes.putBackNew(unlisted)
    this.inventory.started({ minOffset: this.#deletionsFrom(), end: this.#log.end }, this.#queues)
    if (!noted) this.#positions.replaceSync(NOTHING_DISPATCHED)
    this.checkpointedOffset = noted?.dispatched ?? 0
  }

  /**
   * Makes the entries of all queues durable now, between two checkpoints.
   * @throws the disk's error
   */
  async saveQueues(): Promise<void> {
    while (this.#isRunning) await this.#running
    this.#checkpointTimer?.cancel()
    this.#isRunning = true
    const saved = this.syncLog(this.#pipeline.confirmedEnd).then(() => this.#saveQueues())
    const ended = (): void => {
      this.#isRunning = false
      this.#scheduleCheckpoint(CHECKPOINT_INTERVAL_MS)
    }
    this.#running = saved.then(ended, ended)
    await saved
  }

  /**
   * Stops after a last checkpoint, which makes everything durable and marks the stop as clean for
   * RocketMQ.
   * @throws the disk's error: the next start recovers then
   */
  async stop(): Promise<void> {
    this.#isStopped = true
    this.#checkTimer?.cancel()
    this.#checkpointTimer?.cancel()
    await this.#running
    await this.#writeOneCheckpoint()
    await this.#timeIndex.save()
  }

  /**
   * Prevents a stop that hangs in a disk call from doing anything more when the call returns:
   * another process may own the folder by then.
   */
  abandon(): void {
    this.#isStopped = true
    this.#isAbandoned = true
    this.#checkTimer?.cancel()
    this.#checkpointTimer?.cancel()
  }

  #scheduleCheck(): void {
    this.#checkTimer = this.#host.clock.after(CHECK_INTERVAL_MS, () => {
      this.#checksums.write()
      this.#entryChecksums.write()
      void this.#timeIndex.save()
      if (this.#isEarlyCheckpointDue) this.#beginCheckpoint()
      this.#scheduleCheck()
    })
  }

  #scheduleCheckpoint(delayMs: number): void {
    if (this.#isStopped) return
    this.#checkpointTimer = this.#host.clock.after(delayMs, () => this.#beginCheckpoint())
  }

  /** Whether there are many new bytes since the last checkpoint, and the pause after it is over. */
  get #isEarlyCheckpointDue(): boolean {
    const bytes = this.#pipeline.confirmedEnd - this.checkpointedOffset
    return bytes > CHECKPOINT_BYTES && !this.#isRunning && this.#host.clock.monoMs() >= this.#pausedUntilMs
  }

  #beginCheckpoint(): void {
    const { clock } = this.#host
    const beganMs = clock.monoMs()
    this.#checkpointTimer?.cancel()
    this.#isRunning = true
    this.#running = this.#tryCheckpoint().then((isDone) => {
      this.#isRunning = false
      const endedMs = clock.monoMs()
      const restFor = (part: number): number => (isDone ? (endedMs - beganMs) * (1 / part - 1) : 0)
      const restMs = restFor(CHECKPOINT_TIME_FRACTION)
      const calmMs = Math.min(restFor(IDLE_CHECKPOINT_TIME_FRACTION), IDLE_PAUSE_MS_MAX)
      this.#pausedUntilMs = endedMs + (isDone ? restMs : CHECKPOINT_INTERVAL_MS)
      this.#scheduleCheckpoint(Math.max(CHECKPOINT_INTERVAL_MS, restMs, calmMs))
    })
  }

  /** @returns whether the checkpoint was written */
  async #tryCheckpoint(): Promise<boolean> {
    let isDone = true
    try {
      await this.#writeOneCheckpoint()
      this.#lacksDiskSpace = false
      if (this.failure) this.#host.log.info({}, 'checkpoints succeed again')
      this.failure = undefined
    } catch (error) {
      isDone = false
      this.#lacksDiskSpace = isDiskFull(error)
      const reason = messageOf(error)
      this.failure = { reason, sinceMs: this.failure?.sinceMs ?? this.#host.clock.monoMs() }
      this.#host.log.warn({ error: reason }, 'checkpoint failed; retrying')
      this.#diskWatch.checkpointFailed(error)
    }
    await this.#queues.writes.releaseIdle(new WorkSlices(this.#host.clock, QUEUES_PER_SLICE))
    return isDone
  }

  /**
   * Writes one checkpoint. The log comes first, because queues get only entries of durable records.
   * The positions come last.
   */
  async #writeOneCheckpoint(): Promise<void> {
    const positions = this.#currentPositions()
    // Save no log position for an empty replica, because recovery would take a non-zero one as a sign of a lost log.
    const hasLog = !this.#log.files.isEmpty
    if (positions.dispatched === this.checkpointedOffset && !this.mark.isSet && !this.#isStopped) return
    await this.syncLog(positions.dispatched)
    await this.#saveQueues()
    const changed = this.#isStopped ? this.#queues.open() : this.#queues.writes.recent
    await new StepRunner(this.#host.clock).run(this.queueEnds.add(changed))
    const indexedEnd = this.#pipeline.confirmedEnd
    await this.#index?.flush(indexedEnd)
    // Sync again: the index and the queue ends may refer to records that were appended in the meantime.
    await this.syncLog(indexedEnd)
    this.#throwIfAbandoned()
    this.#entryChecksums.write()
    await this.#checksums.save()
    await this.#saveQueueEnds()
    this.#throwIfAbandoned()
    this.#beforePositions()
    await this.#positions.replace(
      hasLog
        ? { ...positions, index: this.#index?.position ?? NO_INDEX, logStart: this.#log.minOffset }
        : NOTHING_DISPATCHED,
    )
    this.#throwIfAbandoned()
    this.checkpointedOffset = positions.dispatched
    if (!this.#log.hasFailedSync) this.mark.clear()
    else if (this.#isStopped) this.mark.set(this.#log.durableEnd)
    this.#writeRocketMqCheckpoint(positions.lastStoreTimestampMs)
  }

  /**
   * Saves the queue ends, and only logs a failure: the ends saved earlier stay valid, so the checkpoint still counts.
   */
  async #saveQueueEnds(): Promise<void> {
    this.#throwIfAbandoned()
    try {
      await this.queueEnds.save()
    } catch (error) {
      this.#host.log.warn({ error: messageOf(error) }, 'could not save the ends of queues')
    }
  }

  /**
   * Syncs the log. At a stop, nothing else handles a failure: it is marked for the next process,
   * because the kernel would report success to it.
   */
  async syncLog(end: number): Promise<void> {
    try {
      while (this.#log.durableEnd < end) await this.#log.datasync()
    } catch (error) {
      if (this.#log.hasFailedSync) this.mark.set(this.#log.durableEnd)
      throw error
    }
  }

  /** Saves the list of queues after their folders are durable. Otherwise a start could treat queues as lost. */
  async #saveQueues(): Promise<void> {
    this.#throwIfAbandoned()
    // At a stop, write everything first. Even if the syncs fail, the next process then finds complete files.
    if (this.#isStopped) this.#queues.writes.flush()
    const slices = new WorkSlices(this.#host.clock, QUEUES_PER_SLICE)
    await this.#queues.writes.save(slices, {
      beforeWrite: () => this.#throwIfAbandoned(),
      onSyncFailed: () => this.mark.set(this.#log.durableEnd),
    })
    this.#listNewQueues()
    while (this.#queues.writes.hasNew) {
      await slices.pause()
      this.#listNewQueues()
    }
  }

  /** Adds the next batch of newly created queues to the inventory file. */
  #listNewQueues(): void {
    this.#throwIfAbandoned()
    const added = this.#queues.writes.takeNew(QUEUES_PER_SLICE)
    try {
      this.inventory.append(added)
    } catch (error) {
      this.#queues.writes.putBackNew(added)
      throw error
    }
  }

  #throwIfAbandoned(): void {
    if (this.#isAbandoned)
      throw new MqError('shuttingDown', 'the store was closed without waiting for the disk')
  }

  #currentPositions(): Positions {
    const { confirmedEnd, confirmedRecordAt, isCopy, resumeMs } = this.#pipeline
    return {
      dispatched: confirmedEnd,
      lastStoreTimestampMs: resumeMs,
      lastRecordAt: confirmedRecordAt,
      isWriter: !isCopy,
      index: this.#index?.position ?? NO_INDEX,
    }
  }

  #writeRocketMqCheckpoint(storeMs: number): void {
    writeCheckpoint(this.#host.disk, CHECKPOINT_FILE.pathIn(this.#settings.rootDir), {
      physicMsgTimestamp: storeMs,
      logicsMsgTimestamp: storeMs,
      indexMsgTimestamp: this.#index?.fullEndMs ?? 0,
    })
  }
}
