import { messageOf } from '../base/errors.ts'
import type { DiskLock, Host } from '../base/host.ts'
import { LOCK_FILE } from '../base/locked-disk.ts'
import type { Steps } from '../base/steps.ts'
import type { AppendAdmission } from './append/append-admission.ts'
import type { AppendPipeline } from './append/append-pipeline.ts'
import { type Durability, durabilityFor, type ReplicationPolicy } from './append/durability.ts'
import type { StoreClock } from './append/store-clock.ts'
import type { LogChecksums } from './checksums/log-checksums.ts'
import { succeedsWithin } from './closing-work.ts'
import type { CommitLog } from './commit-log/commit-log.ts'
import type { LogDamage } from './commit-log/log-damage.ts'
import type { LogRewriter } from './commit-log/log-rewriter.ts'
import type { ConsumeQueue } from './consume-queue/consume-queue.ts'
import type { ConsumeQueueTable } from './consume-queue/consume-queue-table.ts'
import type { TimeIndex } from './consume-queue/time-index.ts'
import type { TopicDeletions } from './consume-queue/topic-deletions.ts'
import { openingSegments } from './copy/replica-segments.ts'
import type { Scrubber } from './damage/scrub/scrubber.ts'
import type { FeatureLevel } from './feature-level.ts'
import type { HandlePool } from './files/handle-pool.ts'
import { makeStoreDirs } from './files/store-dirs.ts'
import type { IndexService } from './index/index-service.ts'
import type { DamagedRecords } from './read/damaged-records.ts'
import type { EntryRepair } from './read/entry-repair.ts'
import type { AbortFile } from './recovery/abort-file.ts'
import type { CheckpointWriter } from './recovery/checkpoint-writer.ts'
import type { IndexCatchUp } from './recovery/index-catch-up.ts'
import type { LogGuard } from './recovery/log-guard.ts'
import type { RecoveryReport } from './recovery/recovery.ts'
import { POSITIONS_FILE } from './recovery/recovery-positions.ts'
import { salvagingSegments } from './recovery/segment-salvage.ts'
import { SETTLED_DAMAGE_FILE } from './recovery/settled-damage.ts'
import type { StoreStart } from './recovery/store-start.ts'
import type { DiskWatch } from './retention/disk-watch.ts'
import type { Retention } from './retention/retention.ts'
import type { Segments } from './segments/segments.ts'
import { checkStoreFormat } from './store-format.ts'
import type { StoreOwner } from './store-owner.ts'
import type { StoreSettings } from './store-settings.ts'

/** Time limit for the last checkpoint at a stop. A longer one would take more time than recovery at the next start. */
const LAST_CHECKPOINT_MS_MAX = 1500
const TOOL_CLOSE_TIMEOUT_MS = 600_000

/** Warning text for a store time that is ahead of the wall clock. Store times never decrease. */
const STORE_TIME_AHEAD_WARNING =
  'the store has messages from the future, so that new ones also get such times. If the clock is wrong now, correct it. If it was wrong ' +
  'when they were stored, delays are right, but searches by time are not; run ternmq doctor for advice'

/** The public parts of the `MessageStore` that its start and stop use. */
interface Store {
  readonly settings: StoreSettings
  readonly features: FeatureLevel
  readonly log: CommitLog
  readonly segments: Segments
  readonly checksums: LogChecksums
  readonly queues: ConsumeQueueTable
  readonly index: IndexService | undefined
  readonly timeIndex: TimeIndex<ConsumeQueue>
  readonly deletions: TopicDeletions
  readonly damage: LogDamage
  readonly damaged: DamagedRecords
  readonly scrubber: Scrubber
  readonly logGuard: LogGuard
  readonly time: StoreClock
  readonly owner: StoreOwner
  readonly copyRule: ReplicationPolicy | undefined
  readonly confirmedEnd: number
  readonly isUnused: boolean
  storedEnd: number
}

/** The private parts of the `MessageStore` that its start and stop use. */
interface Parts {
  readonly host: Host
  readonly handles: HandlePool
  readonly abort: AbortFile
  readonly start: StoreStart
  readonly pipeline: AppendPipeline
  readonly admission: AppendAdmission
  readonly rewriter: LogRewriter
  readonly checkpointer: CheckpointWriter
  readonly retention: Retention
  readonly watch: DiskWatch
  readonly catchUp: IndexCatchUp | undefined
  readonly entryRepair: EntryRepair
  /** Called when the log before a position is as durable as the flush mode requires. */
  readonly onStored: (position: number) => void
}

/** Starts and stops the parts of a store in the right order, and holds the lock of its folder. */
export class StoreLifecycle {
  /** Result of the recovery at the start. Set by `opening`. */
  recovery: RecoveryReport | undefined
  readonly #store: Store
  readonly #parts: Parts
  #durability: Durability | undefined
  #lock: DiskLock | undefined
  #closing: Promise<void> | undefined

  constructor(store: Store, parts: Parts) {
    this.#store = store
    this.#parts = parts
  }

  get isOpen(): boolean {
    return this.#durability !== undefined && !this.#closing
  }

  /** Locks the store's folder, recovers the store and starts its background work. */
  *opening(): Steps<RecoveryReport> {
    const store = this.#store
    const { abort, catchUp, checkpointer, host, pipeline, retention, start, watch } = this.#parts
    const { disk, log: logger } = host
    const { rootDir } = store.settings
    const format = checkStoreFormat(host, rootDir)
    if (store.settings.endsAt !== undefined) checkpointer.goBackTo(store.settings.endsAt)
    const lostLog = store.logGuard.check(start.isFetching)
    makeStoreDirs(host, store.settings, !abort.isThere && POSITIONS_FILE.existsIn(disk, rootDir))
    this.#lock = disk.lockSync(LOCK_FILE.pathIn(rootDir))
    try {
      watch.prepareStart()
      const hasLostSegments = yield* openingSegments(host, store)
      const report = yield* start.recover(lostLog, format)
      if (hasLostSegments) yield* salvagingSegments(host, store)
      store.damaged.settled = SETTLED_DAMAGE_FILE.in(disk, rootDir).read() ?? []
      yield* store.checksums.open(report.scannedFrom, store.settings.committedEnd === undefined)
      watch.finishRecovery()
      store.features.open(format, store.log.end)
      store.logGuard.saveFolders()
      if (store.owner.recovered) yield* store.owner.recovered()
      this.recovery = report
    } finally {
      if (!this.recovery) this.#releaseAll()
    }
    const { cut: _, ...summary } = this.recovery
    logger.info(summary, 'store opened')
    this.#durability = this.#makeDurability()
    store.storedEnd = store.confirmedEnd
    pipeline.open(this.#durability, store.copyRule)
    const aheadMs = store.time.reportedAheadMs
    if (aheadMs !== undefined) logger.warn({ aheadMs }, STORE_TIME_AHEAD_WARNING)
    checkpointer.start()
    retention.start()
    catchUp?.start()
    store.scrubber.start()
    watch.start()
    return this.recovery
  }

  /**
   * Syncs the log and the broker's tables, and records that in the `abort` file. A reboot then loses nothing confirmed,
   * even if `close` does not finish. Confirm nothing more afterwards. Waits at most `syncFlushTimeoutMs`.
   * @param syncTables resolves with whether the tables are durable
   */
  async markSynced(syncTables: () => Promise<boolean>): Promise<void> {
    const store = this.#store
    const { abort, checkpointer, host } = this.#parts
    // A store that never served clients keeps the signs of an earlier crash, so that the next start detects it.
    if (!this.isOpen || (store.isUnused && !this.recovery?.wasSynced)) return
    const mark = async (): Promise<void> => {
      await checkpointer.syncLog(store.log.writtenEnd)
      if (this.isOpen && (await syncTables()) && this.isOpen) await abort.markSynced()
    }
    await succeedsWithin(host, store.settings.syncFlushTimeoutMs, mark())
  }

  /**
   * Finishes all work, makes everything durable and unlocks the folder. Waits for a disk that hangs
   * for at most `syncFlushTimeoutMs`, and 1.5 s more for the last checkpoint; the next start
   * recovers then.
   * @param isPatient for a tool whose result is the checkpoint: it waits for minutes instead
   */
  close(isPatient: boolean): Promise<void> {
    this.#closing ??= this.#close(isPatient)
    return this.#closing
  }

  async #close(isPatient: boolean): Promise<void> {
    const store = this.#store
    const {
      abort,
      catchUp,
      checkpointer,
      entryRepair,
      host,
      admission,
      pipeline,
      retention,
      rewriter,
      watch,
    } = this.#parts
    watch.stop()
    retention.stop()
    catchUp?.stop()
    entryRepair.stop()
    if (this.recovery) store.damage.tryToSave()
    admission.close()
    const drainMs = isPatient ? TOOL_CLOSE_TIMEOUT_MS : store.settings.syncFlushTimeoutMs
    const isDrained = await succeedsWithin(
      host,
      drainMs,
      Promise.all([pipeline.drain(), retention.stopped(), store.scrubber.stop(), store.segments.stop()]),
    )
    if (!isDrained) pipeline.answerUnconfirmed(store.log.writtenEnd, 'flushTimeout')
    rewriter.stop()
    this.#durability?.stop()
    // With very many queues a checkpoint takes long, and recovering at the next start is faster.
    const checkpointMs = isPatient ? drainMs : Math.min(drainMs, LAST_CHECKPOINT_MS_MAX)
    const isClean = isDrained && (await succeedsWithin(host, checkpointMs, checkpointer.stop()))
    checkpointer.abandon()
    try {
      if (isClean && (!store.isUnused || this.recovery?.wasCleanStop)) abort.remove()
    } catch (error) {
      host.log.error(
        { error: messageOf(error) },
        'could not mark the stop as clean; the next start recovers the store',
      )
    }
    if (!isClean) host.log.error({}, 'stopped without a last checkpoint; the next start recovers the store')
    this.#releaseAll()
  }

  #releaseAll(): void {
    const store = this.#store
    store.index?.close()
    store.timeIndex.close()
    store.segments.close()
    this.#parts.handles.closeAll()
    this.#lock?.release()
  }

  #makeDurability(): Durability {
    const store = this.#store
    const { host, admission, onStored, pipeline } = this.#parts
    return durabilityFor(store.settings, store.log, host.clock, {
      confirmed: onStored,
      late: (position) => pipeline.answerUnconfirmed(position, 'flushTimeout'),
      failed: (error) => {
        admission.diskFailed(error, () => this.#durability?.written(store.log.writtenEnd))
        store.copyRule?.failed?.(error)
      },
    })
  }
}
