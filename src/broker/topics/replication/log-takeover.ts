import { bootMarkOf, isPresentBoot } from '../../../base/boot-mark.ts'
import { messageOf } from '../../../base/errors.ts'
import type { Host } from '../../../base/host.ts'
import { StoreFile } from '../../../base/store-file.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { BrokerSettings } from '../../broker-settings.ts'
import type { BrokerFeature, ReplicaKind } from '../../tables/lifecycle/broker-feature.ts'
import type { LogEnd } from '../../tables/metadata/logged-table.ts'
import type { StoredTable } from '../../tables/metadata/metadata.ts'
import { isAfterLoss, type LogEpochs } from '../offsets/log-epochs.ts'
import { OwnCommits } from '../offsets/own-commits.ts'
import type { ReadersAhead } from '../offsets/readers-ahead.ts'
import { CaughtUp } from './caught-up.ts'
import { LOSS_MARK_FILE } from './loss-mark.ts'
import type { Replication } from './replication.ts'

export const RESTORED_FILE = new StoreFile('ternmq/restored', {
  about: 'left by a restore until a broker accepts messages',
  detectedBy: 'nothing',
  repairedFrom: 'nowhere',
  backup: 'leftOut',
})

const SYNC_MS_MAX = 60_000

interface Parts {
  readonly settings: BrokerSettings
  readonly store: MessageStore
  readonly host: Host
  readonly epochs: LogEpochs
  readonly readersAhead: ReadersAhead
  readonly replication: Replication | undefined
}

/** What a takeover has used up. */
interface Taken {
  readonly isIncomplete: boolean
  readonly compared?: readonly string[] | undefined
  readonly lostBoot?: string | undefined
}

/** Knows whether the log may have lost its end: in a crash, by a restore, or because it is a slave's copy. */
export class LogTakeover implements BrokerFeature {
  readonly ownCommits = new OwnCommits()
  readonly caughtUp: CaughtUp
  readonly epochs: LogEpochs
  readonly tables: readonly StoredTable[]
  readonly #parts: Parts
  /** End of the log at the takeover. */
  #start: number | undefined
  /** The last epoch before the takeover. */
  #earlierEpoch = Number.POSITIVE_INFINITY
  #wantsEpochs = false
  #wasSlave = false
  #isMarked = false
  #taken: Taken = { isIncomplete: false }
  /** The epoch before one that a Raft group has not committed yet. */
  #committedEpoch: number | undefined
  /** The last epoch that has waited for its commit. */
  #lastBegun: number | undefined

  constructor(parts: Parts) {
    this.#parts = parts
    this.caughtUp = new CaughtUp(parts.host, parts.store)
    this.epochs = parts.epochs
    this.tables = [this.ownCommits, parts.epochs.table]
  }

  /** The epoch for clients. An uncommitted one could be above that of the next leader. */
  get epoch(): number {
    return this.#committedEpoch ?? this.epochs.last
  }

  /** Whether this leader has begun that epoch itself. The log then still has all that a reader of the epoch has seen. */
  isOwnEpoch(number: number): boolean {
    return number > this.#earlierEpoch && this.epochs.list.some((each) => each.number === number)
  }

  /** Called by a protocol whose clients use epochs. Otherwise a log has none before its first loss. */
  useEpochs(): void {
    this.#wantsEpochs = true
    if (this.#start !== undefined && this.epochs.list.length === 0)
      this.epochs.begin(this.#start, 'start', this.#unsyncedBoot)
  }

  /** Called with an epoch that a client or another broker knows. */
  sawEpoch(number: number): void {
    if (this.#start !== undefined) this.epochs.outbid(number, this.#parts.store.log.writtenEnd)
  }

  /** Begins an epoch with at least this number, unless the present one has it. */
  raiseEpoch(numberMin: number): void {
    if (this.#start !== undefined && this.epochs.last < numberMin)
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
    const [isRestored, isMarked] = [this.#takeRestored(), this.#take(LOSS_MARK_FILE)]
    // the first leader looks only for this cause
    if (isRestored || isMarked) this.epochs.begin(this.#parts.store.confirmedEnd, 'restore')
  }

  /** Called before the features of a master or leader start. */
  takeOver({ isElected, isInDoubt }: { isInDoubt: boolean; isElected: boolean }): LogEnd {
    const { readersAhead, store } = this.#parts
    const { log, settings } = store
    // what the recovery of a Raft member removes was not committed, or comes back from the others
    const recovery = this.#parts.settings.isRaftMember ? undefined : store.recovery
    const isIncomplete = this.ownCommits.isIncomplete && !isElected
    const isRestored = this.#takeRestored()
    const hasCrashed = recovery?.wasSynced === false
    const lostBoot = hasCrashed ? this.#lostBoot : undefined
    this.#isMarked = LOSS_MARK_FILE.existsIn(this.#parts.host.disk, settings.rootDir)
    const mayBeCut = this.#isMarked || (recovery?.lostCountMax ?? 0) > 0 || lostBoot !== undefined
    const mayHaveLost = isInDoubt || isIncomplete || isRestored || mayBeCut
    const compared = this.caughtUp.take()
    this.#taken = { isIncomplete, compared, lostBoot }
    this.#start = log.end
    this.#earlierEpoch = this.epochs.last
    if (mayHaveLost) {
      const cause = isRestored ? 'restore' : 'loss'
      this.epochs.begin(log.end, cause, this.#unsyncedBoot)
      readersAhead.expect(log.end, cause)
    } else this.#continueEpochs(log.end)
    this.ownCommits.isIncomplete = false
    const isUnsynced = hasCrashed && settings.flushDiskType === 'ASYNC_FLUSH'
    const ownId = this.#parts.replication?.replicaId
    const coveredSlaves = isIncomplete && compared && ownId !== undefined ? [ownId, ...compared] : []
    const lossEpoch = this.epochs.list.findLast(isAfterLoss)?.number ?? 0
    return { mayHaveLost, lossEpoch, isUnsynced, hasCrashed, coveredSlaves }
  }

  /** Called when the features have started. The mark of a loss stays until their tables have its effects. */
  tookOver(syncTables: (withinMs: number) => Promise<boolean>): void {
    if (!this.#isMarked) return
    syncTables(SYNC_MS_MAX)
      .then((isStored) => isStored && this.#take(LOSS_MARK_FILE))
      .catch((error) =>
        this.#parts.host.log.warn({ error: messageOf(error) }, `could not delete ${LOSS_MARK_FILE.path}`),
      )
  }

  /** Called if the features could not start after `takeOver`. The next attempt must know as much as this one. */
  interrupted(): void {
    const { compared, isIncomplete, lostBoot } = this.#taken
    this.ownCommits.isIncomplete = isIncomplete
    this.caughtUp.giveBack(compared)
    if (lostBoot !== undefined) this.epochs.begin(this.#parts.store.log.end, 'loss', lostBoot)
  }

  get #unsyncedBoot(): string {
    const { host, settings, store } = this.#parts
    return !settings.isRaftMember && store.settings.flushDiskType === 'ASYNC_FLUSH' ? bootMarkOf(host) : ''
  }

  /**
   * The mark of an earlier boot in which messages were confirmed before their sync. A power loss can take such records
   * without a trace in the log. A slave has the epochs of another machine.
   */
  get #lostBoot(): string | undefined {
    const boot = this.epochs.list.at(-1)?.unsyncedBoot
    return boot === undefined || this.#wasSlave || isPresentBoot(this.#parts.host, boot) ? undefined : boot
  }

  /** Each start begins an epoch, because it cannot see that a disk has gone back to a snapshot. */
  #continueEpochs(logEnd: number, numberMin = 0): void {
    const { last, list } = this.epochs
    if (list.length === 0 && !this.#wantsEpochs) return
    this.epochs.begin(logEnd, 'start', this.#unsyncedBoot, numberMin)
    const committed = list.length > 0 ? this.#parts.replication?.committed?.() : undefined
    if (!committed) return
    const begun = this.epochs.last
    this.#committedEpoch ??= last
    this.#lastBegun = begun
    void committed.then(() => {
      this.#committedEpoch = this.#lastBegun === begun ? undefined : begun
    })
  }

  /** Whether the log is as a restore has left it. */
  #takeRestored(): boolean {
    const last = this.epochs.list.at(-1)
    return (
      this.#take(RESTORED_FILE) || (last?.cause === 'restore' && last.start === this.#parts.store.log.end)
    )
  }

  /** Deletes a mark. @returns whether it was there */
  #take(mark: StoreFile): boolean {
    const { host, store } = this.#parts
    const exists = mark.existsIn(host.disk, store.settings.rootDir)
    if (exists) mark.deleteIn(host.disk, store.settings.rootDir)
    return exists
  }
}
