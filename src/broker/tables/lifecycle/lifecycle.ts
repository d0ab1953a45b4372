import type { HeapBudget } from '../../../base/heap-budget.ts'
import type { Host } from '../../../base/host.ts'
import type { LongRequests } from '../../../base/long-requests.ts'
import type { Scope } from '../../../base/scope.ts'
import { runToEnd, type Steps } from '../../../base/steps.ts'
import type { Turn } from '../../../base/turn.ts'
import { waitUntil } from '../../../base/wait-until.ts'
import { MASTER_ID } from '../../../protocol/model/master-id.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import { refuseForeignLog } from '../../../store/recovery/foreign-log.ts'
import type { RecoveryReport } from '../../../store/recovery/recovery.ts'
import type { StoreOwner } from '../../../store/store-owner.ts'
import type { LogEnd } from '../metadata/logged-table.ts'
import type { Metadata } from '../metadata/metadata.ts'
import { type MaybeLeader, syncRaftJournal } from '../metadata/raft-sync.ts'
import type { BrokerFeature } from './broker-feature.ts'

/** Interval between attempts to sync the tables. Long, as on a full disk each creates journals and warnings. */
const SYNC_RETRY_MS = 1000

/** The parts of a broker that its lifecycle uses. */
interface LifecycleParts extends MaybeLeader {
  readonly host: Host
  readonly turn: Turn
  readonly memory: HeapBudget
  readonly store: MessageStore
  readonly scope: Scope
  readonly longRequests: LongRequests
  readonly metadata: Metadata
  readonly features: readonly BrokerFeature[]
  readonly history: {
    takeOver(how: { isInDoubt: boolean; isElected: boolean }): LogEnd
    tookOver(syncTables: (withinMs: number) => Promise<boolean>): void
  }
}

interface Start {
  /** The broker's role. A Raft election changes this object in place. */
  readonly role: { isSlave: boolean; brokerId: number }
  /** The broker's callbacks for the store, besides those that open the tables. */
  readonly storeOwner: StoreOwner
  /** Monotonic time of the server's start. Set if the server has run another broker before this one. */
  readonly bootMonoMs: number | undefined
}

/** Calls the hooks of a broker's features as it opens, changes its role and stops. It knows no specific feature. */
export class Lifecycle {
  readonly #parts: LifecycleParts
  readonly #role: Start['role']
  readonly #storeOwner: StoreOwner
  readonly #features: readonly BrokerFeature[]
  readonly #started: BrokerFeature[] = []
  readonly #memoryUntrackers: (() => void)[] = []
  readonly #bootMonoMs: number | undefined
  #startedMs = 0
  #roleBeganMs = 0

  /** @throws as `Metadata.add` */
  constructor(parts: LifecycleParts, { bootMonoMs, role, storeOwner }: Start) {
    this.#parts = parts
    this.#features = parts.features
    this.#role = role
    this.#storeOwner = storeOwner
    this.#bootMonoMs = bootMonoMs
    for (const table of parts.features.flatMap(({ tables = [] }) => tables)) parts.metadata.add(table)
    if (role.isSlave) parts.store.refuseLocalAppends()
    parts.store.clock.onSet((byMs) => this.#clockSet(byMs))
  }

  /** Wall clock time of the start, in ms since 1970. Elections do not change it. */
  get startedMs(): number {
    return this.#startedMs
  }

  /**
   * Opens the store and the tables, and begins to work.
   * @throws MqError storeLocked, storeUnreadable
   */
  open(): RecoveryReport {
    const report = runToEnd(this.openingStore())
    this.begin()
    return report
  }

  /**
   * Opens the store and the tables. Nothing is added to the log before `begin`.
   * @throws MqError storeLocked, storeUnreadable
   */
  *openingStore(): Steps<RecoveryReport> {
    const { clock, disk } = this.#parts.host
    const runningMs = this.#bootMonoMs === undefined ? 0 : Math.round(clock.monoMs() - this.#bootMonoMs)
    this.#startedMs = clock.nowMs() - runningMs
    this.#roleBeganMs = clock.nowMs()
    const { settings } = this.#parts.store
    if (!settings.acceptsLostLog) refuseForeignLog(disk, settings, () => this.#parts.metadata.isThere)
    const report = yield* this.#parts.store.opening({
      ...this.#storeOwner,
      watchedTopics: () => this.#watchedTopics(),
      recovered: () => this.#openingTables(),
    })
    this.#parts.store.scrubber.add({ name: 'tables', check: () => this.#parts.metadata.scrub() })
    for (const feature of this.#features) {
      feature.opened?.()
      if (feature.estimates) this.#memoryUntrackers.push(this.#parts.memory.track(feature.estimates))
    }
    return report
  }

  *#openingTables(): Steps {
    yield* this.#parts.metadata.opening()
    for (const feature of this.#features) feature.checkTables?.()
  }

  /** Begins to work as a master or a slave. */
  begin(): void {
    if (this.#role.isSlave) for (const feature of this.#features) feature.follow?.('slave')
    else this.#start({ isInDoubt: false, isElected: false })
  }

  /** Called instead of `begin` at a member of a Raft group. */
  follow(): void {
    for (const feature of this.#features) feature.follow?.('follower')
  }

  /**
   * Begins to work as the leader of a Raft group.
   * @param isInDoubt whether the group may have lost committed entries
   */
  lead(isInDoubt = false): void {
    this.#role.isSlave = false
    this.#role.brokerId = MASTER_ID
    this.#roleBeganMs = this.#parts.host.clock.nowMs()
    this.#start({ isInDoubt, isElected: true })
  }

  /**
   * Waits until all changes so far to the tables with `syncsAtOnce` are on the disk.
   * @returns false after the time, or if the broker closes
   */
  async syncTables(withinMs: number): Promise<boolean> {
    const isSynced = this.#parts.metadata.durabilityCheck()
    const isOver = (): boolean => this.#parts.scope.isClosed || isSynced()
    for (let leftMs = withinMs; leftMs > 0 && !isOver(); leftMs -= SYNC_RETRY_MS) {
      this.#parts.metadata.ensureSynced()
      await waitUntil(this.#parts.host.clock, isOver, Math.min(leftMs, SYNC_RETRY_MS))
    }
    return !this.#parts.scope.isClosed && isSynced()
  }

  /**
   * Syncs the changes of all tables up to the end of this turn.
   * @returns false after the time, if the disk fails, or if the broker closes
   */
  async syncAllTables(withinMs: number): Promise<boolean> {
    // Wait for the turn's send phase: only then does the journal have the changes, and a timer could fire earlier.
    await new Promise<void>((resolve) => this.#parts.turn.addSend(resolve))
    if (this.#parts.scope.isClosed) return false
    let isStored = false
    const syncing = Promise.all([this.#parts.metadata.storeAll(), syncRaftJournal(this.#parts)]).then(
      ([result]) => {
        isStored = result
      },
    )
    await this.#parts.scope.sleep(withinMs, syncing)
    return isStored
  }

  /** Drops the waiting requests of a connection, and removes its client from all groups. */
  connectionClosed(connectionId: number): void {
    for (const feature of this.#features) feature.connectionClosed?.(connectionId)
  }

  /** Refuses all waiting and new pulls and pops, because the broker is shutting down. */
  refuseWaiting(): void {
    for (const feature of this.#features) feature.drain?.()
  }

  /** Writes everything to disk and stops. The gateways must have stopped accepting requests. */
  async close(): Promise<void> {
    for (const untrack of this.#memoryUntrackers.splice(0)) untrack()
    this.#parts.longRequests.stop()
    this.#parts.scope.close()
    this.refuseWaiting()
    // Mark the store as synced in parallel, because the rest of the shutdown can outlast a supervisor's timeout.
    const marking = this.#parts.store.markSynced(() => this.#parts.metadata.storeAll())
    for (const feature of this.#started.splice(0)) {
      const stopping = feature.stop?.()
      if (stopping) await stopping
    }
    for (const feature of this.#features) feature.close?.()
    await Promise.all([marking, this.#parts.metadata.close()])
    await this.#parts.store.close()
  }

  #start(how: { isInDoubt: boolean; isElected: boolean }): void {
    const takeover = {
      ...this.#parts.history.takeOver(how),
      isElected: how.isElected,
      beganMs: this.#roleBeganMs,
    }
    for (const feature of this.#features) {
      feature.start?.(takeover)
      // Register the feature for `stop` only after it has started. One whose start has failed has no state to save.
      this.#started.push(feature)
    }
    this.#parts.history.tookOver((withinMs) => this.syncAllTables(withinMs))
  }

  *#watchedTopics(): Steps<ReadonlySet<string>> {
    const topics = new Set(this.#parts.metadata.tables.flatMap(({ logTopic }) => logTopic ?? []))
    for (const feature of this.#features) {
      const steps = feature.watchedTopics?.((table) => this.#parts.metadata.loadAhead(table))
      if (steps) for (const topic of yield* steps) topics.add(topic)
    }
    return topics
  }

  #clockSet(byMs: number): void {
    const { isSlave } = this.#role
    if (!isSlave)
      this.#parts.host.log.warn(
        { byMs },
        'the system clock was set; delays and timeouts keep their remaining time',
      )
    this.#startedMs += byMs
    this.#roleBeganMs += byMs
    for (const feature of this.#features) if (!isSlave || feature.hasOwnTimes) feature.clockSet?.(byMs)
  }
}
