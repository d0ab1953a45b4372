import { MqError } from '../../../base/errors.ts'
import type { HeapBudget } from '../../../base/heap-budget.ts'
import type { Host } from '../../../base/host.ts'
import { lowestOf } from '../../../base/lists.ts'
import { LongRequests } from '../../../base/long-requests.ts'
import { Scope } from '../../../base/scope.ts'
import { runToEnd, type Steps } from '../../../base/steps.ts'
import type { Turn } from '../../../base/turn.ts'
import { waitUntil } from '../../../base/wait-until.ts'
import { MASTER_ID } from '../../../protocol/model/master-id.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import { refuseForeignLog } from '../../../store/recovery/foreign-log.ts'
import type { RecoveryReport } from '../../../store/recovery/recovery.ts'
import type { BrokerSettings } from '../../broker-settings.ts'
import type { LogEnd } from '../metadata/logged-table.ts'
import { Metadata, type StoredTable } from '../metadata/metadata.ts'
import { type MaybeLeader, syncRaftJournal } from '../metadata/raft-sync.ts'
import type { Role } from '../../role.ts'
import type { BrokerFeature } from './broker-feature.ts'

/** On a full disk, each attempt begins journals and logs warnings. */
const SYNC_RETRY_MS = 1000

export interface LifecycleParts {
  readonly settings: BrokerSettings
  /** The role at the start. */
  readonly role: Role
  readonly host: Host
  readonly turn: Turn
  /** Shared by all parts of the process. */
  readonly memory: HeapBudget
  readonly store: MessageStore
  /** Monotonic time of the start, if the server has had another broker before. */
  readonly bootMonoMs?: number
}

/** Takes the registered features of a broker through its opening, its roles and its stop. It names none of them. */
export abstract class Lifecycle {
  readonly settings: BrokerSettings
  readonly host: Host
  readonly store: MessageStore
  readonly scope: Scope
  readonly memory: HeapBudget
  readonly longRequests: LongRequests
  /** See `Turn.addWork`. */
  readonly addWork: (callback: () => void) => void
  abstract readonly replication: MaybeLeader['replication']
  protected readonly metadata: Metadata
  protected abstract readonly history: {
    takeOver(how: { isInDoubt: boolean; isElected: boolean }): LogEnd
    tookOver(syncTables: (withinMs: number) => Promise<boolean>): void
  }
  readonly #turn: Turn
  readonly #role: { isSlave: boolean; brokerId: number }
  readonly #features: BrokerFeature[] = []
  readonly #started: BrokerFeature[] = []
  readonly #untrack: (() => void)[] = []
  readonly #bootMonoMs: number | undefined
  #startedMs = 0
  #roleBeganMs = 0

  constructor({ bootMonoMs, host, memory, role, settings, store, turn }: LifecycleParts) {
    // the store's clock notices when the wall clock is set
    const { clock } = store
    this.settings = settings
    this.host = { ...host, clock }
    this.store = store
    this.scope = new Scope(clock)
    this.memory = memory
    this.longRequests = new LongRequests(clock)
    this.addWork = (callback) => turn.addWork(callback)
    this.metadata = new Metadata({
      host: this.host,
      turn,
      store: store.settings,
      space: store,
      syncLog: () => store.log.datasync(),
      useFeature: (feature) => store.features.use(feature),
    })
    this.#turn = turn
    this.#role = { ...role }
    this.#bootMonoMs = bootMonoMs
    if (this.#role.isSlave) store.refuseOwn()
    clock.onSet((byMs) => this.#clockSet(byMs))
  }

  /** The object stays the same when the role changes. */
  get role(): Role {
    return this.#role
  }

  get features(): readonly BrokerFeature[] {
    return this.#features
  }

  get tables(): readonly StoredTable[] {
    return this.metadata.tables
  }

  /** Wall clock time of the start, in ms since 1970. Elections do not change it. */
  get startedMs(): number {
    return this.#startedMs
  }

  /** Reason why messages are refused now; undefined if the broker is writable. */
  get refusal(): string | undefined {
    return this.store.refusal
  }

  /** Whether a commit would survive a kill. A full disk can have no space left for it. */
  get canStoreOffsets(): boolean {
    return this.metadata.hasRoom
  }

  /** @throws MqError notWritable unless `canStoreOffsets` */
  requireOffsetRoom(): void {
    if (!this.canStoreOffsets) throw new MqError('notWritable', `offsets cannot be stored: ${this.refusal}`)
  }

  /** @throws as `Metadata.add` */
  protected register(...features: readonly BrokerFeature[]): void {
    for (const feature of features) {
      for (const table of feature.tables ?? []) this.metadata.add(table)
      this.#features.push(feature)
    }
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
    const { clock, disk } = this.host
    const runningMs = this.#bootMonoMs === undefined ? 0 : Math.round(clock.monoMs() - this.#bootMonoMs)
    this.#startedMs = clock.nowMs() - runningMs
    this.#roleBeganMs = clock.nowMs()
    const { settings } = this.store
    if (!settings.acceptsLostLog) refuseForeignLog(disk, settings, () => this.metadata.isThere)
    this.store.watchedTopics = () => this.#watchedTopics()
    const report = yield* this.store.opening(this.#openingTables())
    this.store.scrubber.add({ name: 'tables', check: () => this.metadata.scrub() })
    for (const feature of this.#features) {
      feature.opened?.()
      if (feature.estimates) this.#untrack.push(this.memory.track(feature.estimates))
    }
    return report
  }

  *#openingTables(): Steps {
    yield* this.metadata.opening()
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
    this.#roleBeganMs = this.host.clock.nowMs()
    this.#start({ isInDoubt, isElected: true })
  }

  /**
   * Waits until the changes so far of the tables with `syncsAtOnce` are on the disk.
   * @returns false after the time, or if the broker closes
   */
  async syncTables(withinMs: number): Promise<boolean> {
    const isSynced = this.metadata.syncTest()
    const isOver = (): boolean => this.scope.isClosed || isSynced()
    for (let leftMs = withinMs; leftMs > 0 && !isOver(); leftMs -= SYNC_RETRY_MS) {
      this.metadata.ensureSynced()
      await waitUntil(this.host.clock, isOver, Math.min(leftMs, SYNC_RETRY_MS))
    }
    return !this.scope.isClosed && isSynced()
  }

  /**
   * Syncs the changes of all tables up to the end of this turn.
   * @returns false after the time, if the disk fails, or if the broker closes
   */
  async syncAllTables(withinMs: number): Promise<boolean> {
    // the journal has the changes only then, and a timer could come earlier
    await new Promise<void>((resolve) => this.#turn.addSend(resolve))
    if (this.scope.isClosed) return false
    let isStored = false
    const syncing = Promise.all([this.metadata.storeAll(), syncRaftJournal(this)]).then(([result]) => {
      isStored = result
    })
    await this.scope.sleep(withinMs, syncing)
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
    for (const untrack of this.#untrack.splice(0)) untrack()
    this.longRequests.stop()
    this.scope.close()
    this.refuseWaiting()
    // runs beside the rest, which can take longer than a supervisor waits
    const marking = this.store.markSynced(() => this.metadata.storeAll())
    for (const feature of this.#started.splice(0)) {
      const stopping = feature.stop?.()
      if (stopping) await stopping
    }
    for (const feature of this.#features) feature.close?.()
    await Promise.all([marking, this.metadata.close()])
    await this.store.close()
  }

  /** Log offset of the first record that a feature still needs. See `BrokerFeature.retainFrom`. */
  protected async retainedFrom(minOffset: number): Promise<number> {
    const offsets = this.#features.map(async (feature) => feature.retainFrom?.(minOffset) ?? minOffset)
    return lowestOf(await Promise.all(offsets))
  }

  #start(how: { isInDoubt: boolean; isElected: boolean }): void {
    const takeover = { ...this.history.takeOver(how), isElected: how.isElected, beganMs: this.#roleBeganMs }
    for (const feature of this.#features) {
      feature.start?.(takeover)
      // a start that has failed has no state to save
      this.#started.push(feature)
    }
    this.history.tookOver((withinMs) => this.syncAllTables(withinMs))
  }

  *#watchedTopics(): Steps<ReadonlySet<string>> {
    const topics = new Set(this.tables.flatMap(({ logTopic }) => logTopic ?? []))
    for (const feature of this.#features) {
      const steps = feature.watchedTopics?.((table) => this.metadata.loadAhead(table))
      if (steps) for (const topic of yield* steps) topics.add(topic)
    }
    return topics
  }

  #clockSet(byMs: number): void {
    const { isSlave } = this.#role
    if (!isSlave)
      this.host.log.warn({ byMs }, 'the system clock was set; delays and timeouts keep their remaining time')
    this.#startedMs += byMs
    this.#roleBeganMs += byMs
    for (const feature of this.#features) if (!isSlave || feature.hasOwnTimes) feature.clockSet?.(byMs)
  }
}
