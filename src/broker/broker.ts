import { messageOf } from '../base/errors.ts'
import type { Host } from '../base/host.ts'
import { LongRequests } from '../base/long-requests.ts'
import type { Metric } from '../base/metric.ts'
import { SparseLog } from '../base/sparse-log.ts'
import { runToEnd, StepRunner, type Steps } from '../base/steps.ts'
import type { Turn } from '../base/turn.ts'
import { KEPT_TOPIC, PRODUCER_TRANSACTION_TOPIC } from '../protocol/model/names.ts'
import { Arrivals } from '../store/consume-queue/arrivals.ts'
import type { MessageStore } from '../store/message-store.ts'
import { refuseForeignLog } from '../store/recovery/foreign-log.ts'
import type { RecoveryReport } from '../store/recovery/recovery.ts'
import { Deletions } from './admin/deletions.ts'
import { MessageQuery } from './admin/message-query.ts'
import type { RegistrationState } from './admin/registration-state.ts'
import { StoreAdmin } from './admin/store-admin.ts'
import { AlertTable } from './alerts/alert-table.ts'
import type { Alerting } from './alerts/alerting.ts'
import type { BrokerSettings } from './broker-settings.ts'
import { ClientExpiry } from './groups/client-expiry.ts'
import { ClientRegistry } from './clients/client-registry.ts'
import { RebalanceNotices } from './clients/rebalance-notices.ts'
import { Deduplication } from './dedup/deduplication.ts'
import { delayDiversion } from './delay/delay-diversion.ts'
import { DelaySchedule } from './delay/delay-schedule.ts'
import { ConsumerFilters } from './filter/consumer-filters.ts'
import { FilterBudget } from './filter/filter-budget.ts'
import { FilterSelection } from './filter/filter-selection.ts'
import { GroupMembers } from './groups/group-members.ts'
import { KafkaGroups } from '../gateways/kafka/state/kafka-groups.ts'
import { Leftovers } from './leftovers/leftovers.ts'
import { OffsetCommitGuard } from './locks/offset-commit-guard.ts'
import { PreviousLockHolders } from './locks/previous-lock-holders.ts'
import { QueueLocks } from './locks/queue-locks.ts'
import { AnnouncedDeletions } from './metadata/announced-deletions.ts'
import { ClosingQueues } from './offsets/closing-queues.ts'
import { Metadata, type StoredTable } from './metadata/metadata.ts'
import { SubscriptionGroupTable } from './metadata/subscription-group-table.ts'
import { TableCopies } from './replication/table-copies.ts'
import { TopicTable } from './metadata/topic-table.ts'
import { ConsumerOffsets } from './offsets/consumer-offsets.ts'
import { DeletedUnread } from './offsets/deleted-unread.ts'
import { KafkaOffsets } from '../gateways/kafka/state/kafka-offsets.ts'
import { OffsetChanges } from './offsets/offset-changes.ts'
import { OffsetQueries } from './offsets/offset-queries.ts'
import { settleOffsetsAhead } from './offsets/offsets-ahead.ts'
import { OwnCommits } from './offsets/own-commits.ts'
import { ReadersAhead } from './offsets/readers-ahead.ts'
import { RestorePoint } from './offsets/restore-point.ts'
import { SlaveReads } from './offsets/slave-reads.ts'
import { MessageRequestModes } from './pop/message-request-modes.ts'
import { PopNotifications } from './pop/pop-notifications.ts'
import { PopRequests } from './pop/pop-requests.ts'
import { PopService } from './pop/pop-service.ts'
import { ProducerIds } from '../gateways/kafka/state/producer-ids.ts'
import { type LogEnd, ProducerTransactions } from '../gateways/kafka/state/producer-transactions.ts'
import { Producers } from './producers/producers.ts'
import { replayRestoredMarks } from './producers/restored-marks.ts'
import { MessagePuller } from './pull/message-puller.ts'
import { Pulls } from './pull/pulls.ts'
import { ColdReads } from './quotas/cold-reads.ts'
import { Quotas } from './quotas/quotas.ts'
import type { Replication } from './replication/replication.ts'
import { Carrier } from './retention/carrier.ts'
import { KeptRecords } from './retention/kept-records.ts'
import { StartMover } from './retention/start-mover.ts'
import { TopicPolicies } from './retention/topic-policies.ts'
import { MessageRetry } from './retry/message-retry.ts'
import { redriveDiversion } from './retry/redriven-letters.ts'
import { BatchSender } from './send/batch-sender.ts'
import { MessageCopier } from './send/message-copier.ts'
import { MessageSender } from './send/message-sender.ts'
import { Sends } from './send/sends.ts'
import { QueueMappings } from './static-topics/queue-mappings.ts'
import { BrokerCounters } from './stats/broker-counters.ts'
import { BrokerStats } from './stats/broker-stats.ts'
import { MessageRecall } from './timer/message-recall.ts'
import { timerDiversion } from './timer/timer-message.ts'
import { TimerSchedule } from './timer/timer-schedule.ts'
import { transactionDiversion } from './transaction/transaction-diversion.ts'
import { Transactions } from './transaction/transactions.ts'
import { QueueViews } from './view/queue-views.ts'

/** Parts from which a broker is created. */
interface BrokerParts {
  readonly settings: BrokerSettings
  readonly host: Host
  readonly turn: Turn
  readonly store: MessageStore
  readonly processId: number
  /** Monotonic time of the start, if the server has had another broker before. */
  readonly bootMonoMs?: number
}

/**
 * Core of a broker, shared by all gateways. It handles topics, groups, messages and offsets, but no
 * protocol.
 */
export class Broker {
  readonly settings: BrokerSettings
  readonly host: Host
  readonly store: MessageStore
  readonly topics: TopicTable
  readonly mappings: QueueMappings
  readonly policies = new TopicPolicies()
  readonly kept: KeptRecords
  readonly groups: SubscriptionGroupTable
  readonly offsets: ConsumerOffsets
  readonly offsetChanges: OffsetChanges
  readonly clients = new ClientRegistry()
  readonly members: GroupMembers
  readonly kafkaGroups: KafkaGroups
  readonly kafkaOffsets: KafkaOffsets
  readonly arrivals = new Arrivals()
  readonly locks = new QueueLocks()
  readonly previousHolders = new PreviousLockHolders()
  readonly commitGuard: OffsetCommitGuard
  readonly consumerFilters: ConsumerFilters
  readonly filters: FilterSelection
  readonly sender: MessageSender
  readonly batches: BatchSender
  readonly sends: Sends
  readonly dedup: Deduplication
  readonly copier: MessageCopier
  readonly delays: DelaySchedule
  readonly timers: TimerSchedule
  readonly recalls: MessageRecall
  readonly retry: MessageRetry
  readonly transactions: Transactions
  readonly producerIds: ProducerIds
  readonly producers: Producers
  readonly producerTransactions: ProducerTransactions
  readonly puller: MessagePuller
  readonly pulls: Pulls
  readonly views: QueueViews
  readonly queries: OffsetQueries
  readonly messages: MessageQuery
  readonly files: StoreAdmin
  readonly pops: PopService
  readonly popRequests: PopRequests
  readonly popNotifications: PopNotifications
  readonly requestModes: MessageRequestModes
  readonly counters: BrokerCounters
  readonly stats: BrokerStats
  readonly quotas = new Quotas()
  readonly coldReads: ColdReads
  readonly closingQueues: ClosingQueues
  readonly longRequests: LongRequests
  readonly announcedDeletions = new AnnouncedDeletions()
  readonly deletions: Deletions = new Deletions(this, () => this.#leftovers.sweepSoon())
  readonly alerts = new AlertTable('shared')
  readonly ownAlerts = new AlertTable('own')
  /** Set if the process checks for alerts. */
  alerting: Alerting | undefined
  /** The metrics of the protocols that serve this broker. */
  gatewayMetrics: readonly Metric<undefined>[] = []
  /** Set if the broker has slaves or a master. */
  replication: Replication | undefined
  /** Set by the gateway that registers the broker. */
  registrations: () => readonly RegistrationState[] = () => []
  /** The tables as slaves copy them. */
  readonly tableCopies: TableCopies
  readonly #ownCommits = new OwnCommits()
  readonly #restorePoint = new RestorePoint()
  readonly slaveReads: SlaveReads
  readonly #readersAhead: ReadersAhead
  readonly #metadata: Metadata
  readonly #notices: RebalanceNotices
  readonly #carrier: Carrier
  readonly #startMover: StartMover
  readonly #leftovers: Leftovers
  readonly #settling: StepRunner
  readonly #expiry: ClientExpiry
  readonly #bootMonoMs: number | undefined
  #startedMs = 0
  /** Wall clock time of the opening of the store, or of the last election that this broker has won. */
  #roleBeganMs = 0

  // biome-ignore lint/complexity/noExcessiveLinesPerFunction: creates the parts, one after the other
  constructor(parts: BrokerParts) {
    const { settings, turn, store } = parts
    this.#bootMonoMs = parts.bootMonoMs
    const { clock } = store
    // all parts use the store's clock, which notices when the wall clock is set and adjusts waiting
    // times
    const host = { ...parts.host, clock }
    const { disk, log, random } = host
    const addWork = (callback: () => void): void => turn.addWork(callback)
    this.settings = settings
    this.host = host
    this.store = store
    this.longRequests = new LongRequests(clock)
    this.#settling = new StepRunner(clock)
    store.onArrival = this.arrivals.arrived
    this.topics = new TopicTable(settings, store, clock)
    this.mappings = new QueueMappings(clock)
    this.groups = new SubscriptionGroupTable(settings, clock)
    this.offsets = new ConsumerOffsets(clock, addWork)
    this.offsetChanges = new OffsetChanges(clock)
    this.kafkaGroups = new KafkaGroups(this.clients, clock)
    this.counters = new BrokerCounters(clock)
    const { arrivals, clients, counters, groups, locks, offsets, topics } = this
    this.stats = new BrokerStats({
      clock,
      counters,
      topics,
      offsets,
      clusterName: settings.brokerClusterName,
      copiedCount: () => store.copied.count,
    })
    this.consumerFilters = new ConsumerFilters(clock)
    this.consumerFilters.isCopy = settings.isSlave ?? false
    this.filters = new FilterSelection(settings, this.consumerFilters)
    const storeHost = (): Buffer => this.sender.storeHost
    this.producers = new Producers({ clock, log, store, arrivals, storeHost })
    this.kept = new KeptRecords({ store, policies: this.policies, log: new SparseLog(log, clock) })
    this.views = new QueueViews({
      store,
      transactions: this.producers,
      topicStarts: this.kept.starts,
      sources: [this.kept],
      scopeOf: (group) => {
        if (this.kafkaGroups.hasOtherConsumers(group)) return 'log'
        return this.kafkaGroups.isReadByKafka(group) ? 'topic' : undefined
      },
    })
    // each feature declares which of these it uses
    const core = {
      settings,
      store,
      clock,
      disk,
      log,
      turn,
      addWork,
      arrivals,
      clients,
      counters,
      groups,
      kafkaGroups: this.kafkaGroups,
      locks,
      offsets,
      topics,
      mappings: this.mappings,
      producers: this.producers,
      views: this.views,
      stats: this.stats,
      filters: this.filters,
      filterBudget: new FilterBudget(clock),
      memoryBytes: host.memoryBytes,
    }
    const { processId } = parts
    this.sender = new MessageSender({ ...core, random: random.fork('sender'), processId })
    this.dedup = new Deduplication(core)
    if (this.dedup.isOn) this.sender.dedup = this.dedup
    this.copier = new MessageCopier(store, this.sender.storeHost)
    const copying = { ...core, copier: this.copier, sender: this.sender, storeHost: this.sender.storeHost }
    this.delays = new DelaySchedule(copying)
    this.timers = new TimerSchedule(copying)
    const retaining = { ...copying, policies: this.policies }
    this.#carrier = new Carrier({ ...retaining, kept: this.kept, random: random.fork('kept') })
    this.#startMover = new StartMover({ ...retaining, kept: this.kept })
    // a full disk could not store the messages again that wait for their delivery
    store.waitingFrom = async (minOffset, isForced) => {
      const end = isForced ? minOffset : Math.min(minOffset, await this.#waitingFrom(minOffset))
      return this.#carrier.waitingFrom(end, isForced)
    }
    this.recalls = new MessageRecall(copying)
    this.retry = new MessageRetry({ ...copying, random: random.fork('retry') })
    this.transactions = new Transactions(copying)
    this.producerIds = new ProducerIds(clock, random.fork('producer ids'))
    this.batches = new BatchSender(copying)
    this.sends = new Sends({ ...copying, batches: this.batches, retry: this.retry })
    // an uncommitted message is not delayed yet: its delay begins at the commit
    this.sender.diverters = [
      this.retry.divert,
      redriveDiversion({ ...core, hasPopped: (group, topic) => this.pops.hasPopped(group, topic) }),
      transactionDiversion(settings, topics),
      delayDiversion(store, topics),
      timerDiversion(settings, store, topics),
    ]
    this.commitGuard = new OffsetCommitGuard({ ...core, previousHolders: this.previousHolders })
    const isMasterUp = (): boolean => this.replication?.isMasterUp ?? false
    const readersAhead = new ReadersAhead({
      ...core,
      readAtSlaves: (queue) => this.replication?.readAtSlaves?.(queue),
    })
    this.#readersAhead = readersAhead
    this.slaveReads = new SlaveReads(clock)
    const requests = { ...core, log: new SparseLog(host.log, clock) }
    this.puller = new MessagePuller({
      ...requests,
      commitGuard: this.commitGuard,
      readersAhead,
      slaveReads: this.slaveReads,
      isMasterUp,
    })
    this.coldReads = new ColdReads(settings.cold, host)
    this.pulls = new Pulls({ ...requests, coldReads: this.coldReads, puller: this.puller, isMasterUp })
    this.queries = new OffsetQueries({ ...core, readersAhead })
    this.kafkaOffsets = new KafkaOffsets({ ...core, queries: this.queries })
    this.producerTransactions = new ProducerTransactions({
      ...{ ...requests, storeHost: this.sender.storeHost, bootId: host.bootId },
      ...{ ids: this.producerIds, kafkaOffsets: this.kafkaOffsets },
    })
    const deletedUnread = new DeletedUnread(core)
    // the offsets of a slave are behind those of its master
    store.onDeleted = async () => {
      if (settings.isSlave) return
      await deletedUnread.check()
      await this.deletions.abandoned.deleteExpired()
    }
    this.members = new GroupMembers({
      ...requests,
      commitGuard: this.commitGuard,
      queries: this.queries,
      retry: this.retry,
      readersAhead,
    })
    this.#notices = new RebalanceNotices(clock)
    this.#expiry = new ClientExpiry({ ...core, previousHolders: this.previousHolders })
    this.closingQueues = new ClosingQueues(core)
    this.messages = new MessageQuery(store, this.producers)
    this.files = new StoreAdmin(core)
    this.pops = new PopService({
      ...copying,
      random: random.fork('pop'),
      queries: this.queries,
      retry: this.retry,
    })
    this.popRequests = new PopRequests({ ...requests, pops: this.pops })
    this.popNotifications = new PopNotifications({ ...core, pops: this.pops })
    this.requestModes = new MessageRequestModes(core)
    this.#leftovers = new Leftovers({ ...core, consumerFilters: this.consumerFilters, pops: this.pops })
    const syncLog = (): Promise<number> => store.log.datasync()
    this.#metadata = new Metadata({ host, turn, store: store.settings, tables: this.#tables, syncLog })
    this.tableCopies = new TableCopies({
      ...core,
      metadata: this.#metadata,
      ownCommits: this.#ownCommits,
      endOf: (queue) => this.queries.consumableEnd(queue),
    })
    topics.isCopy = settings.isSlave ?? false
    clients.hasRelays = settings.isRaftMember ?? false
    if (settings.isSlave) store.refuseOwn()
    this.#followClients(addWork)
    clock.onSet((byMs) => this.#clockSet(byMs))
  }

  /** See `MessageStore`. A slave does not know which messages wait, so it keeps what its master has. */
  async #waitingFrom(minOffset: number): Promise<number> {
    if (this.settings.isSlave) return (await this.replication?.masterLogStart?.()) ?? 0
    const { delays, timers, transactions } = this
    const copiedEnd = this.replication?.neededFrom ?? minOffset
    return Math.min(
      copiedEnd,
      delays.waitingFrom,
      transactions.waitingFrom,
      this.producers.waitingFrom,
      await timers.waitingFrom(minOffset),
    )
  }

  /**
   * Adjusts times when the wall clock was set. Durations are stored as wall clock times. Parts that
   * use store times read the store's clock instead.
   */
  #clockSet(byMs: number): void {
    this.host.log.warn({ byMs }, 'the system clock was set; delays and timeouts keep their remaining time')
    this.#startedMs += byMs
    this.#roleBeganMs += byMs
    this.clients.clockSet(byMs)
    this.locks.clockSet(byMs)
    this.previousHolders.clockSet(byMs)
    this.consumerFilters.clockSet(byMs)
    this.timers.clockSet(byMs)
    this.transactions.clockSet(byMs)
    this.producerTransactions.clockSet(byMs)
    this.pops.clockSet(byMs)
  }

  /** Connects the parts that depend on clients, groups and queue locks. */
  #followClients(addWork: (callback: () => void) => void): void {
    const { clients, consumerFilters, previousHolders, groups, locks, pulls } = this
    clients.onSubscribed = function* (group, subscriptions) {
      yield* consumerFilters.registering(group, subscriptions)
      pulls.subscribed()
    }
    clients.onGroupChanged = (group) => {
      // deferred, so that a joining member is not notified of its own change
      addWork(() => {
        if (groups.get(group.name)?.notifyConsumerIdsChangedEnable ?? true) this.#notices.changed(group)
      })
    }
    clients.onGroupGone = (group) => consumerFilters.unregister(group)
    // a client that stops during a rebalance releases only the locks that it has received
    clients.onUnregister = (group, clientId) => locks.release(group, clientId)
    locks.onTaken = (group, queue, clientId) => previousHolders.taken(group, queue, clientId)
    locks.onReleased = (group, queue) => {
      previousHolders.released(group, queue)
    }
  }

  /** Tables that are stored in addition to the log. */
  get #tables(): readonly StoredTable[] {
    return [
      this.topics,
      this.policies.table,
      this.kept.starts.table,
      this.mappings,
      this.groups,
      this.offsets,
      this.offsetChanges,
      this.kafkaGroups.table,
      this.kafkaOffsets.table,
      this.delays,
      this.transactions,
      this.producerIds.table,
      ...this.producerTransactions.tables,
      this.consumerFilters,
      this.pops.order,
      this.requestModes,
      this.previousHolders,
      this.#ownCommits,
      this.#restorePoint,
      this.alerts,
      this.ownAlerts,
      this.producers.table,
      ...(this.settings.isRaftMember ? [this.announcedDeletions] : []),
    ]
  }

  /** Wall clock time of the start, in ms since 1970. Elections do not change it. */
  get startedMs(): number {
    return this.#startedMs
  }

  /** Reason why messages are refused now; undefined if the broker is writable. */
  get refusal(): string | undefined {
    return this.store.refusal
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
    const { clock } = this.host
    const runningMs = this.#bootMonoMs === undefined ? 0 : Math.round(clock.monoMs() - this.#bootMonoMs)
    this.#startedMs = clock.nowMs() - runningMs
    this.#roleBeganMs = clock.nowMs()
    const { settings } = this.store
    if (!settings.acceptsLostLog) refuseForeignLog(this.host.disk, settings, () => this.#metadata.isThere)
    this.store.watchedTopics = () => this.#watchedTopics()
    const report = yield* this.store.opening(this.#metadata.opening())
    replayRestoredMarks(this.host.disk, this.store)
    this.producers.open()
    return report
  }

  /** The loss of such a queue must be found before its log files expire, or before its offsets are used again. */
  *#watchedTopics(): Steps<ReadonlySet<string>> {
    const { table } = this.policies
    yield* this.#metadata.loadAhead(table)
    return new Set([...table.all.keys(), KEPT_TOPIC, PRODUCER_TRANSACTION_TOPIC])
  }

  /**
   * Begins to deliver delayed messages, to check transactions, and so on. A slave begins to copy.
   * @param isInDoubt whether its Raft group may have lost committed entries
   */
  begin(isInDoubt = false): void {
    this.#leftovers.start()
    if (this.settings.isSlave) {
      this.#openSlave()
      return
    }
    const hasLost = (this.store.recovery?.lostCountMax ?? 0) > 0
    const { isIncomplete } = this.#ownCommits
    const isRestored = this.#expectReaders(isIncomplete || hasLost)
    this.#ownCommits.isIncomplete = false
    this.tableCopies.forgetOwnCommits()
    this.#startMover.start(this.settings.isRaftMember ?? false)
    this.#carrier.start()
    this.#settleOffsets(hasLost)
    const adopted = this.topics.adopt(() => this.store.queues.idEnds())
    if (adopted.length > 0)
      this.host.log.warn(
        { topics: adopted.slice(0, 10), count: adopted.length },
        'the store has messages but no topic settings: recreated the topics with their queues; groups and offsets are lost',
      )
    this.previousHolders.start(this.#roleBeganMs)
    this.topics.addSystemTopics()
    this.groups.addSystemGroups()
    const logEnd = this.#logEnd(isInDoubt || isIncomplete || isRestored)
    this.kafkaGroups.start(logEnd.mayHaveLost)
    this.closingQueues.start()
    this.stats.start()
    this.delays.start()
    this.timers.start()
    this.transactions.start()
    this.producerTransactions.start(logEnd)
    this.dedup.start()
    this.pops.start()
    this.deletions.abandoned.isActive = true
    this.#expiry.start()
  }

  /** What the recovery of a member of a Raft group removes was not committed, or comes back from the others. */
  #logEnd(mayHaveLost: boolean): LogEnd {
    const { recovery, settings } = this.store
    if (this.settings.isRaftMember || !recovery) return { mayHaveLost, isUnsynced: false, hasCrashed: false }
    const hasCrashed = !recovery.wasCleanStop
    const isUnsynced = hasCrashed && settings.flushDiskType === 'ASYNC_FLUSH'
    return { mayHaveLost: mayHaveLost || recovery.lostCountMax > 0, isUnsynced, hasCrashed }
  }

  /**
   * @param hasLost whether the end of the log may have been lost since a broker last added to it
   * @returns whether the log is as a restore has left it
   */
  #expectReaders(hasLost: boolean): boolean {
    const { log, settings } = this.store
    const [point, readers, nowMs] = [this.#restorePoint, this.#readersAhead, this.host.clock.nowMs()]
    const isRestored = point.begin(this.host.disk, settings.rootDir, { logEnd: log.end, nowMs })
    if (isRestored) readers.expectAfterRestore(log.end, undefined)
    else if (hasLost) readers.expect(log.end)
    else if (!point.isUnused) readers.expectAfterRestore(point.logEnd, nowMs - point.beganMs)
    return isRestored
  }

  /** This can open each queue. A new leader does it in slices: while it is silent, the others elect the next. */
  #settleOffsets(hasLost: boolean): void {
    const { log } = this.host
    const steps = settleOffsetsAhead({ store: this.store, offsets: this.offsets, log })
    if (hasLost || !this.settings.isRaftMember) runToEnd(steps)
    else
      this.#settling.begin(steps, (error) =>
        log.warn({ error: messageOf(error) }, 'could not compare the offsets with their queues'),
      )
  }

  /** Called instead of `begin` at a member of a Raft group. It changes nothing but what the group commits. */
  follow(): void {
    this.#leftovers.start()
    this.dedup.beginCopy()
    this.#startMover.follow()
    this.stats.start()
  }

  /**
   * Begins to work as the leader of a Raft group, as after a restart. Clients keep their queue locks. The
   * settings must be those of a master now.
   * @param isInDoubt see `begin`
   */
  lead(isInDoubt = false): void {
    this.topics.isCopy = false
    this.consumerFilters.isCopy = false
    this.#ownCommits.isIncomplete = false
    this.#roleBeganMs = this.host.clock.nowMs()
    this.stats.stop()
    const { holdings } = this.previousHolders
    this.begin(isInDoubt)
    for (const { clientId, group, ...queue } of holdings)
      this.locks.lock(group, clientId, [queue], this.#roleBeganMs)
    this.deletions.finishAnnounced()
  }

  /** Called when this slave has all messages of its master, which accepts no more. */
  hasAllMessages(): void {
    this.#ownCommits.isIncomplete = false
  }

  /**
   * A slave copies the results of delays, transactions and pops with the log. Its tables are those
   * of the master.
   */
  #openSlave(): void {
    this.topics.addSystemTopics()
    this.groups.addSystemGroups()
    this.#ownCommits.isIncomplete = true
    this.tableCopies.noteOwnCommits()
    this.dedup.beginCopy()
    this.stats.start()
    this.#expiry.start()
  }

  /**
   * Replaces the quotas.
   * @throws MqError badSetting
   */
  setQuotas(rules: string): void {
    const { clock } = this.host
    this.quotas.setRules(rules)
    this.stats.onFetched = this.quotas.has('pull')
      ? (topic, group, messages, bytes) =>
          this.quotas.charge('pull', { topic, group }, { messages, bytes, nowMs: clock.monoMs() })
      : undefined
  }

  /**
   * Called when a connection is closed. Drops its waiting requests and removes its client from all
   * groups.
   */
  connectionClosed(connectionId: number): void {
    this.pulls.forget(connectionId)
    this.popRequests.connectionClosed(connectionId)
    this.popNotifications.connectionClosed(connectionId)
    this.clients.connectionClosed(connectionId)
  }

  /** Refuses all waiting and new pulls and pops, because the broker is shutting down. */
  refuseWaiting(): void {
    this.pulls.stop()
    this.popRequests.stop()
    this.popNotifications.stop()
  }

  /** Writes everything to disk and stops. The gateways must have stopped accepting requests. */
  async close(): Promise<void> {
    this.longRequests.stop()
    this.#expiry.stop()
    this.#settling.stop()
    this.#leftovers.stop()
    this.#carrier.stop()
    this.#startMover.stop()
    this.deletions.abandoned.isActive = false
    this.stats.stop()
    this.#notices.stop()
    if (!this.settings.isSlave) {
      this.closingQueues.stop()
      this.delays.stop()
      await this.timers.close()
      this.transactions.stop()
      this.producerTransactions.stop()
      this.dedup.stop()
      this.pops.stop()
    }
    this.producers.close()
    await this.#metadata.close()
    await this.store.close()
  }
}
