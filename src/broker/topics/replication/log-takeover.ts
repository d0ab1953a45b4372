import { bootMarkOf, isCurrentBoot } from '../../../base/boot-mark.ts'
import { messageOf } from '../../../base/errors.ts'
import type { Host } from '../../../base/host.ts'
import { StoreFile } from '../../../base/store-file.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { BrokerSettings } from '../../broker-settings.ts'
import type { BrokerFeature, ReplicaKind } from '../../tables/lifecycle/broker-feature.ts'
import type { LogEnd } from '../../tables/metadata/logged-table.ts'
import type { StoredTable } from '../../tables/metadata/metadata.ts'
import { isAfterLoss, type LogEpochs } from '../offsets/log-epochs.ts'
import type { ReadersAhead } from '../offsets/readers-ahead.ts'
import { SlaveCommits } from '../offsets/slave-commits.ts'
import { CatchUpTracker } from './catch-up-tracker.ts'
import { LOSS_MARK_FILE } from './loss-mark.ts'
import type { Replication } from './replication.ts'

export const RESTORED_FILE = new StoreFile('ternmq/restored', {
  about: 'left by a restore until a broker accepts messages',
  detectedBy: 'nothing',
  repairedFrom: 'nowhere',
  backup: 'leftOut',
})

const SYNC_MS_MAX = 60_000

interface LogTakeoverParts {
  readonly settings: BrokerSettings
  readonly store: MessageStore
  readonly host: Host
  readonly epochs: LogEpochs
  readonly readersAhead: ReadersAhead
  readonly replication: Replication | undefined
}

/** The state that a takeover has cleared, kept so that a failed takeover can restore it. */
interface ClearedState {
  readonly isIncomplete: boolean
  readonly compared?: readonly string[] | undefined
  readonly lostBoot?: string | undefined
}

/** Decides at a takeover whether the log may have lost its end: in a crash, by a restore, or as a slave's copy. */
export class LogTakeover implements BrokerFeature {
  readonly ownCommits = new SlaveCommits()
  readonly caughtUp: CatchUpTracker
  readonly epochs: LogEpochs
  readonly tables: readonly StoredTable[]
  readonly #parts: LogTakeoverParts
  /** End of the log at the takeover. */
  #logEndAtTakeover: number | undefined
  /** The last epoch before the takeover. */
  #earlierEpoch = Number.POSITIVE_INFINITY
  #usesEpochs = false
  #wasSlave = false
  #hasLossMarker = false
  #clearedState: ClearedState = { isIncomplete: false }
  /** The last committed epoch, while the Raft group has not committed a newer one yet. */
  #committedEpoch: number | undefined
  /** The newest epoch that had to wait for a Raft commit. */
  #lastPendingEpoch: number | undefined

  constructor(parts: LogTakeoverParts) {
    this.#parts = parts
    this.caughtUp = new CatchUpTracker(parts.host, parts.store)
    this.epochs = parts.epochs
    this.tables = [this.ownCommits, parts.epochs.table]
  }

  /** The epoch reported to clients. Never an uncommitted one, which could exceed the next leader's epoch. */
  get epoch(): number {
    return this.#committedEpoch ?? this.epochs.last
  }

  /** Whether this leader began the epoch itself, so that the log still has all that was read in that epoch. */
  isOwnEpoch(number: number): boolean {
    return number > this.#earlierEpoch && this.epochs.list.some((each) => each.number === number)
  }

  /** Called by a protocol whose clients use epochs. Without this call, a log has no epochs before its first loss. */
  useEpochs(): void {
    this.#usesEpochs = true
    if (this.#logEndAtTakeover !== undefined && this.epochs.list.length === 0)
      this.epochs.begin(this.#logEndAtTakeover, 'start', this.#unsyncedBoot)
  }

  /** Called with an epoch seen at a client or another broker. A higher one than this log's can begin a new epoch. */
  sawEpoch(number: number): void {
    if (this.#logEndAtTakeover !== undefined) this.epochs.beginAbove(number, this.#parts.store.log.writtenEnd)
  }

  /** Begins an epoch with at least this number, unless the current epoch is already that high. */
  raiseEpoch(numberMin: number): void {
    if (this.#logEndAtTakeover !== undefined && this.epochs.last < numberMin)
      this.#continueEpochs(this.#parts.store.log.writtenEnd, numberMin)
  }

  follow(kind: ReplicaKind): void {
    if (kind !== 'slave') return
    this.#wasSlave = true
    this.ownCommits.isIncomplete = true
    this.caughtUp.follow()
  }

  /** Called when this slave has all messages of its master, which accepts no more. */
  hasAllMessages(): void {
    this.ownCommits.isIncomplete = false
  }

  /** Called before this store founds a Raft group. Another member can be the first to lead it. */
  founding(): void {
    const [isRestored, isMarked] = [this.#takeRestored(), this.#deleteMarkerFile(LOSS_MARK_FILE)]
    // Record a loss as `restore` too, because the Raft group's first leader checks only for that cause.
    if (isRestored || isMarked) this.epochs.begin(this.#parts.store.confirmedEnd, 'restore')
  }

  /** Called before the features of a master or leader start. */
  takeOver({ isElected, isInDoubt }: { isInDoubt: boolean; isElected: boolean }): LogEnd {
    const { readersAhead, store } = this.#parts
    const { log, settings } = store
    // A Raft member loses nothing by recovery: removed records were uncommitted, or come back from the others.
    const recovery = this.#parts.settings.isRaftMember ? undefined : store.recovery
    const isIncomplete = this.ownCommits.isIncomplete && !isElected
    const isRestored = this.#takeRestored()
    const hasCrashed = recovery?.wasSynced === false
    const lostBoot = hasCrashed ? this.#lostBoot : undefined
    this.#hasLossMarker = LOSS_MARK_FILE.existsIn(this.#parts.host.disk, settings.rootDir)
    const mayBeCut = this.#hasLossMarker || (recovery?.lostCountMax ?? 0) > 0 || lostBoot !== undefined
    const mayHaveLost = isInDoubt || isIncomplete || isRestored || mayBeCut
    const compared = this.caughtUp.readAndClear()
    this.#clearedState = { isIncomplete, compared, lostBoot }
    this.#logEndAtTakeover = log.end
    this.#earlierEpoch = this.epochs.last
    if (mayHaveLost) {
      const cause = isRestored ? 'restore' : 'loss'
      this.epochs.begin(log.end, cause, this.#unsyncedBoot)
      readersAhead.beginChecks(log.end, cause)
    } else this.#continueEpochs(log.end)
    this.ownCommits.isIncomplete = false
    const isUnsynced = hasCrashed && settings.flushDiskType === 'ASYNC_FLUSH'
    const ownId = this.#parts.replication?.replicaId
    const coveredSlaves = isIncomplete && compared && ownId !== undefined ? [ownId, ...compared] : []
    const lossEpoch = this.epochs.list.findLast(isAfterLoss)?.number ?? 0
    return { mayHaveLost, lossEpoch, isUnsynced, hasCrashed, coveredSlaves }
  }

  /** Called when the features have started. Deletes the loss marker file once their tables are synced. */
  tookOver(syncTables: (withinMs: number) => Promise<boolean>): void {
    if (!this.#hasLossMarker) return
    syncTables(SYNC_MS_MAX)
      .then((isStored) => isStored && this.#deleteMarkerFile(LOSS_MARK_FILE))
      .catch((error) =>
        this.#parts.host.log.warn({ error: messageOf(error) }, `could not delete ${LOSS_MARK_FILE.path}`),
      )
  }

  /** Called if the features failed to start after `takeOver`. Restores the state that the next attempt needs. */
  interrupted(): void {
    const { compared, isIncomplete, lostBoot } = this.#clearedState
    this.ownCommits.isIncomplete = isIncomplete
    this.caughtUp.undoClear(compared)
    if (lostBoot !== undefined) this.epochs.begin(this.#parts.store.log.end, 'loss', lostBoot)
  }

  get #unsyncedBoot(): string {
    const { host, settings, store } = this.#parts
    return !settings.isRaftMember && store.settings.flushDiskType === 'ASYNC_FLUSH' ? bootMarkOf(host) : ''
  }

  /**
   * Identifies an earlier boot in which messages were confirmed before their sync: a power loss can remove them without
   * a trace. Undefined for a former slave, whose epochs come from another machine.
   */
  get #lostBoot(): string | undefined {
    const boot = this.epochs.list.at(-1)?.unsyncedBoot
    return boot === undefined || this.#wasSlave || isCurrentBoot(this.#parts.host, boot) ? undefined : boot
  }

  /** Begins an epoch without a known loss. Each start does, as a disk reverted to a snapshot cannot be detected. */
  #continueEpochs(logEnd: number, numberMin = 0): void {
    const { last, list } = this.epochs
    if (list.length === 0 && !this.#usesEpochs) return
    this.epochs.begin(logEnd, 'start', this.#unsyncedBoot, numberMin)
    const committed = list.length > 0 ? this.#parts.replication?.committed?.() : undefined
    if (!committed) return
    const begun = this.epochs.last
    this.#committedEpoch ??= last
    this.#lastPendingEpoch = begun
    void committed.then(() => {
      this.#committedEpoch = this.#lastPendingEpoch === begun ? undefined : begun
    })
  }

  /** Whether the log is unchanged since a restore from a backup. Deletes the restore's marker file. */
  #takeRestored(): boolean {
    const last = this.epochs.list.at(-1)
    return (
      this.#deleteMarkerFile(RESTORED_FILE) ||
      (last?.cause === 'restore' && last.start === this.#parts.store.log.end)
    )
  }

  /** Deletes a marker file. @returns whether it existed */
  #deleteMarkerFile(mark: StoreFile): boolean {
    const { host, store } = this.#parts
    const exists = mark.existsIn(host.disk, store.settings.rootDir)
    if (exists) mark.deleteIn(host.disk, store.settings.rootDir)
    return exists
  }
}
