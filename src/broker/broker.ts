import { MqError } from '../base/errors.ts'
import type { Metric } from '../base/metric.ts'
import { QUEUE_RULES } from '../base/release.ts'
import { SparseLog } from '../base/sparse-log.ts'
import type { StoreFile } from '../base/store-file.ts'
import { Arrivals } from '../store/consume-queue/arrivals.ts'
import { Definitions } from './admin/definitions.ts'
import { Deletions } from './admin/deletions.ts'
import { MessageQuery } from './admin/message-query.ts'
import type { RegistrationState } from './admin/registration-state.ts'
import { StoreAdmin } from './admin/store-admin.ts'
import { systemNames } from './admin/system-names.ts'
import { AlertTable } from './tables/alerts/alert-table.ts'
import type { Alerting } from './tables/alerts/alerting.ts'
import { hostHolders } from '../modules/bridge/model/host-holders.ts'
import { TopicBridge } from '../modules/bridge/model/topic-bridge.ts'
import { Carrier } from './retention/carrying/carrier.ts'
import { PartMigration } from './retention/carrying/part-migration.ts'
import { RetainedRecords } from './retention/carrying/retained-records.ts'
import { Catalogue } from './tables/catalogue/catalogue.ts'
import { ClientRegistry } from './topics/clients/client-registry.ts'
import { GroupClaims } from './topics/clients/group-claims.ts'
import { Compactor } from './retention/compaction/compactor.ts'
import { Deduplication } from './topics/dedup/deduplication.ts'
import { delayDiversion } from '../modules/rocketmq/model/delay/delay-diversion.ts'
import { DelaySchedule } from '../modules/rocketmq/model/delay/delay-schedule.ts'
import { DeviceTables } from '../modules/mqtt/model/devices/device-tables.ts'
import { VirtualHosts } from '../modules/amqp/model/virtual-hosts.ts'
import { ConsumerFilters } from '../modules/rocketmq/model/filter/consumer-filters.ts'
import { FilterBudget } from '../modules/rocketmq/model/filter/filter-budget.ts'
import { FilterSelection } from '../modules/rocketmq/model/filter/filter-selection.ts'
import { ClientUpkeep } from '../modules/rocketmq/model/groups/client-upkeep.ts'
import { GroupMembers } from '../modules/rocketmq/model/groups/group-members.ts'
import { HostDirectory } from '../modules/amqp/model/directory/host-directory.ts'
import { JMS, JmsState } from '../modules/amqp/model/jms/jms-state.ts'
import { Leftovers } from './admin/leftovers/leftovers.ts'
import type { BrokerFeature } from './tables/lifecycle/broker-feature.ts'
import { Lifecycle, type LifecycleParts } from './tables/lifecycle/lifecycle.ts'
import { LiteTopics } from '../modules/rocketmq/model/lite/lite-topics.ts'
import { OffsetCommitGuard } from '../modules/rocketmq/model/locks/offset-commit-guard.ts'
import { PreviousLockHolders } from '../modules/rocketmq/model/locks/previous-lock-holders.ts'
import { QueueLocks } from '../modules/rocketmq/model/locks/queue-locks.ts'
import { AnnouncedDeletions } from './tables/metadata/announced-deletions.ts'
import { SubscriptionGroupTable } from './tables/metadata/subscription-group-table.ts'
import { TopicTable } from './tables/metadata/topic-table.ts'
import { ClosingQueues } from './topics/offsets/closing-queues.ts'
import { ConsumerOffsets } from './topics/offsets/consumer-offsets.ts'
import { DeletedUnread } from './topics/offsets/deleted-unread.ts'
import { LateReaders } from './topics/offsets/late-readers.ts'
import { LogEpochs } from './topics/offsets/log-epochs.ts'
import { OffsetChanges } from './topics/offsets/offset-changes.ts'
import { OffsetQueries } from './topics/offsets/offset-queries.ts'
import { offsetsAhead } from './topics/offsets/offsets-ahead.ts'
import { ReadersAhead } from './topics/offsets/readers-ahead.ts'
import { SlaveReads } from './topics/offsets/slave-reads.ts'
import { MessageRequestModes } from '../modules/rocketmq/model/pop/message-request-modes.ts'
import type { HeldMessage, PopAcks } from '../modules/rocketmq/model/pop/pop-acks.ts'
import { PopNotifications } from '../modules/rocketmq/model/pop/pop-notifications.ts'
import { PopRequests } from '../modules/rocketmq/model/pop/pop-requests.ts'
import { PopService } from '../modules/rocketmq/model/pop/pop-service.ts'
import { redriveDiversion } from '../modules/rocketmq/model/pop/redrive-diversion.ts'
import { Producers } from './topics/producers/producers.ts'
import { MessagePuller } from '../modules/rocketmq/model/pull/message-puller.ts'
import { Pulls } from '../modules/rocketmq/model/pull/pulls.ts'
import { QueueEngine } from './queues/queue-engine.ts'
import { QueueSpace } from './queues/space/queue-space.ts'
import { ColdReads } from './tables/quotas/cold-reads.ts'
import { Quotas } from './tables/quotas/quotas.ts'
import { Confirmations } from './topics/replication/confirmations.ts'
import { LogTakeover } from './topics/replication/log-takeover.ts'
import type { Replication } from './topics/replication/replication.ts'
import { TableCopies } from './topics/replication/table-copies.ts'
import type { Trends } from './admin/reports/trends.ts'
import { refuseLostPolicies } from './retention/lost-policies.ts'
import { ObsoleteRecords } from './retention/obsolete-records.ts'
import { SpaceHolders } from './retention/space-holders.ts'
import { StartMover } from './retention/start-mover.ts'
import { timeSwitches } from './retention/time-switches.ts'
import { TopicKeeper } from './retention/topic-keeper.ts'
import { TopicPolicies } from './retention/topic-policies.ts'
import { TopicRetention } from './retention/topic-retention.ts'
import { TopicSizes } from './retention/topic-sizes.ts'
import { MessageRetry } from '../modules/rocketmq/model/retry/message-retry.ts'
import { RetryOwners } from './topics/retries/retry-owners.ts'
import { BatchSender } from '../modules/rocketmq/model/send/batch-sender.ts'
import { mayBeCopy } from './send/copied-records.ts'
import { MessageCopier } from './send/message-copier.ts'
import { MessageSender } from './send/message-sender.ts'
import { Sends } from '../modules/rocketmq/model/send/sends.ts'
import { Sessions } from '../modules/mqtt/model/sessions.ts'
import { QueueMappings } from './topics/static/queue-mappings.ts'
import { BrokerCounters } from './topics/stats/broker-counters.ts'
import { BrokerStats } from './topics/stats/broker-stats.ts'
import { TierState } from './tables/tier/tier-state.ts'
import type { Tiering } from './tables/tier/tier-status.ts'
import { MessageRecall } from '../modules/rocketmq/model/send/message-recall.ts'
import { timerDiversion } from './send/timer/timer-message.ts'
import { TimerSchedule } from './send/timer/timer-schedule.ts'
import { transactionDiversion } from '../modules/rocketmq/model/transaction/transaction-diversion.ts'
import { Transactions } from '../modules/rocketmq/model/transaction/transactions.ts'
import { QueueViews } from './topics/view/queue-views.ts'
import { RemoteLoads } from './topics/view/remote-loads.ts'

/** Creates a feature that is not part of the core, such as the state of a protocol. */
export interface FeatureFactory<Feature extends BrokerFeature = BrokerFeature> {
  readonly name: string
  /** Its files besides tables. They are static, because backups and truncations run without a broker. */
  readonly files?: readonly StoreFile[]
  /** Called when the core is complete, before the store opens. */
  create(broker: Broker): Feature
}

interface BrokerParts extends LifecycleParts {
  readonly processId: number
  readonly features: readonly FeatureFactory[]
}

/** Composes the core that all gateways share: topics, groups, messages and offsets, but no protocol. */
export class Broker extends Lifecycle {
  readonly catalogue = new Catalogue(this.settings.brokerName, this.scope)
  readonly topics = new TopicTable(this.settings, this.role, this.store, this.host, this.memory)
  readonly mappings = new QueueMappings(this.host.clock)
  readonly policies = new TopicPolicies(() => this.store.features.state.level)
  readonly groups = new SubscriptionGroupTable(this.settings, this.host.clock, this.memory)
  readonly offsets = new ConsumerOffsets(this.host.clock, this.addWork, this.memory)
  readonly offsetChanges = new OffsetChanges(this.host.clock)
  readonly clients = new ClientRegistry(this.memory)
  readonly claims = new GroupClaims(this.groups, this.clients)
  readonly arrivals = new Arrivals()
  readonly locks = new QueueLocks(this.memory)
  readonly previousHolders = new PreviousLockHolders()
  readonly consumerFilters = new ConsumerFilters(this.host.clock, this.role)
  readonly filters = new FilterSelection(this.settings, this.consumerFilters)
  readonly counters = new BrokerCounters(this.host.clock)
  readonly quotas = new Quotas()
  readonly coldReads = new ColdReads(this.settings.cold, this.host)
  readonly slaveReads = new SlaveReads(this.host.clock)
  readonly alerts = new AlertTable('shared')
  readonly ownAlerts = new AlertTable('own')
  readonly announcedDeletions = new AnnouncedDeletions()
  readonly deletions: Deletions = new Deletions(this)
  readonly definitions: Definitions = new Definitions(this)
  readonly obsolete = new ObsoleteRecords(this.store, this.metadata)
  readonly tierState = new TierState(this.store)
  readonly stats: BrokerStats
  readonly producers: Producers
  readonly retained: RetainedRecords
  readonly topicRetention: TopicRetention
  readonly views: QueueViews
  readonly sizes: TopicSizes
  readonly startMover: StartMover
  readonly migration: PartMigration
  readonly keeper: TopicKeeper
  readonly sender: MessageSender
  readonly dedup: Deduplication
  readonly copier: MessageCopier
  readonly delays: DelaySchedule
  readonly timers: TimerSchedule
  readonly recalls: MessageRecall
  readonly retry: MessageRetry
  readonly retryOwners: RetryOwners
  readonly transactions: Transactions
  readonly batches: BatchSender
  readonly sends: Sends
  readonly commitGuard: OffsetCommitGuard
  readonly queries: OffsetQueries
  readonly puller: MessagePuller
  readonly pulls: Pulls
  readonly members: GroupMembers
  readonly closingQueues: ClosingQueues
  readonly messages: MessageQuery
  readonly files: StoreAdmin
  readonly pops: PopService
  readonly popRequests: PopRequests
  readonly popNotifications: PopNotifications
  readonly requestModes: MessageRequestModes
  readonly tableCopies: TableCopies
  readonly history: LogTakeover
  readonly lateReaders: LateReaders
  readonly devices: DeviceTables = new DeviceTables(this)
  readonly confirmations: Confirmations
  readonly queues: QueueEngine
  readonly hosts: VirtualHosts
  readonly hostDirectory: HostDirectory
  readonly sessions: Sessions
  readonly bridge: TopicBridge
  readonly jms: JmsState
  readonly lite: LiteTopics
  readonly holders: SpaceHolders
  /** Set if the process checks for alerts. */
  alerting: Alerting | undefined
  /** Returns the certificates and revocation lists of the process that must be replaced, or ''. */
  tlsWarning = (): string => ''
  /** Set if the process records a history of figures. */
  trends: Trends | undefined
  /** Set if the broker has a bucket. */
  tiering: Tiering | undefined
  /** The metrics of the protocols that serve this broker. */
  gatewayMetrics: readonly Metric<undefined>[] = []
  /** Set if the broker has slaves or a master. */
  replication: Replication | undefined
  /** Set by the part that registers the broker at NameServers. */
  registrations: () => readonly RegistrationState[] = () => []
  readonly #added = new Map<FeatureFactory, BrokerFeature>()

  /** @throws MqError internal if two tables have the same name or journal key */
  // biome-ignore lint/complexity/noExcessiveLinesPerFunction: creates the parts, one after the other
  constructor(parts: BrokerParts) {
    super(parts)
    const { addWork, arrivals, claims, clients, consumerFilters, counters, filters, groups, locks } = this
    const { mappings, offsets, policies, previousHolders, role, scope, settings, store, topics } = this
    const { clock, disk, log, random } = this.host
    const memoryBytes = this.host.processBytes ?? this.host.memoryBytes
    // each part declares which of these it uses
    const base = {
      ...{ settings, role, store, clock, disk, log, memoryBytes, scope, addWork, turn: parts.turn },
      ...{ topics, mappings, policies, groups, offsets, arrivals, clients, claims, locks, previousHolders },
      ...{ counters, consumerFilters, filters, filterBudget: new FilterBudget(clock), memory: this.memory },
    }
    store.onArrival = arrivals.arrived
    clients.hasRelays = settings.isRaftMember ?? false
    const copiedCount = (): number => store.copied.count
    this.stats = new BrokerStats({ ...base, clusterName: settings.brokerClusterName, copiedCount })
    this.producers = new Producers({ ...base, storeHost: () => this.sender.storeHost })
    this.retained = new RetainedRecords({ ...base, log: new SparseLog(log, clock) })
    const { retained, producers, stats } = this
    this.topicRetention = new TopicRetention({ store, topics, policies, starts: retained.starts })
    // the catalogue can bring them from a group with a higher level
    policies.useFeature = (feature) => store.features.allows(feature) && store.features.use(feature)
    this.views = new QueueViews({
      isLocked: this.topics.isLocked,
      store,
      transactions: producers,
      topicStarts: retained.starts,
      hasOneScope: this.topicRetention.hasOneScope,
      sources: [retained],
      remoteLoads: new RemoteLoads({ ...base, log: new SparseLog(log, clock) }),
      scopeOf: (group) => claims.scopeOf(group),
    })
    this.messages = new MessageQuery(store, producers, this.topicRetention, this.topics.isLocked)
    this.retryOwners = new RetryOwners({ ...base, messages: this.messages, log: new SparseLog(log, clock) })
    const core = { ...base, retained, producers, stats, views: this.views, retryOwners: this.retryOwners }
    const owner = new QueueSpace(store, () => this.queues)
    this.sizes = new TopicSizes({ ...core, owner, obsolete: this.obsolete })
    this.startMover = new StartMover({ ...core, sizes: this.sizes })

    this.sender = new MessageSender({ ...core, random: random.fork('sender'), processId: parts.processId })
    this.dedup = new Deduplication(core)
    if (this.dedup.isOn) this.sender.dedup = this.dedup
    this.copier = new MessageCopier(store, this.sender.storeHost)
    const copying = { ...core, copier: this.copier, sender: this.sender, storeHost: this.sender.storeHost }
    this.delays = new DelaySchedule(copying)
    this.timers = new TimerSchedule(copying)
    this.recalls = new MessageRecall(copying)
    this.retry = new MessageRetry({ ...copying, random: random.fork('retry') })
    this.transactions = new Transactions(copying)
    this.batches = new BatchSender(copying)
    this.sends = new Sends({ ...copying, batches: this.batches, retry: this.retry })
    // an uncommitted message is not delayed yet: its delay begins at the commit
    this.sender.diverters = [
      this.retry.divert,
      redriveDiversion({
        ...core,
        hasPopped: (group, topic) => this.pops.hasPopped(group, topic),
        isLite: (group, topic) => this.lite.isBound(group, topic),
      }),
      transactionDiversion(settings, topics, this.transactions),
      delayDiversion(store, topics),
      timerDiversion(settings, store, topics),
    ]

    const readersAhead = new ReadersAhead({
      ...core,
      readAtSlaves: (queue) => this.replication?.readAtSlaves?.(queue),
      wasTold: (connectionId, queue, offset) => this.lateReaders.wasTold(connectionId, queue, offset),
    })
    const epochs = new LogEpochs(clock)
    const replication = (): Replication | undefined => this.replication
    this.lateReaders = new LateReaders({ ...core, epochs, readersAhead })
    this.confirmations = new Confirmations({ ...core, replication })
    this.commitGuard = new OffsetCommitGuard(core)
    this.queries = new OffsetQueries({ ...core, readersAhead })
    const { coldReads, commitGuard, metadata, queries, retry, slaveReads } = this
    const reading = { ...copying, coldReads, commitGuard, queries, readersAhead, retry, slaveReads }
    const isMasterUp = (): boolean => this.replication?.isMasterUp ?? false
    const requests = { ...reading, isMasterUp, lateReaders: this.lateReaders, log: new SparseLog(log, clock) }
    this.queues = new QueueEngine({ ...requests, host: this.host, confirmations: this.confirmations })
    this.hosts = new VirtualHosts({
      clock,
      log,
      scope,
      engine: this.queues,
      memory: this.memory,
      random: random.fork('hosts'),
      useJms: () => store.features.use(JMS),
      useQueueRules: () => store.features.use(QUEUE_RULES),
    })
    const { confirmations, deletions, hosts, queues: engine, quotas } = this
    const { starts } = retained
    this.sessions = new Sessions({ ...requests, engine })
    const bridged = { ...requests, engine, hosts, sessions: this.sessions }
    this.jms = new JmsState(engine, store.features)
    this.bridge = new TopicBridge({ ...bridged, confirmations, deletions, quotas, starts })
    this.hostDirectory = new HostDirectory({
      ...bridged,
      catalogue: this.catalogue,
      random: random.fork('host ids'),
    })
    this.lite = new LiteTopics({ ...requests, engine })
    this.sender.lights = this.lite.index
    this.puller = new MessagePuller(requests)
    this.pulls = new Pulls({ ...requests, puller: this.puller })
    this.members = new GroupMembers(requests)
    this.closingQueues = new ClosingQueues(core)
    this.files = new StoreAdmin(core)
    this.pops = new PopService({ ...reading, metadata, random: random.fork('pop') })
    this.popRequests = new PopRequests({ ...requests, pops: this.pops })
    this.popNotifications = new PopNotifications({ ...core, pops: this.pops })
    this.requestModes = new MessageRequestModes({
      ...core,
      hasTopic: (name) => this.definitions.topic(name).config !== undefined,
    })
    this.history = new LogTakeover({ ...reading, epochs, host: this.host, replication })
    this.tableCopies = new TableCopies({ ...reading, metadata, ownCommits: this.history.ownCommits })
    const keeping = { ...copying, sizes: this.sizes, random: random.fork('kept') }
    const carrier = new Carrier(keeping)
    this.migration = new PartMigration(core)
    this.keeper = new TopicKeeper({
      ...{ ...core, metadata, starts: retained.starts, sizes: this.sizes, startMover: this.startMover },
      compactor: new Compactor({ ...keeping, log: new SparseLog(log, clock) }),
      migration: this.migration,
      obsolete: this.obsolete,
      owner,
      isTraced: (record, isKept) => mayBeCopy(record) || (isKept && this.dedup.isInWindow(record)),
    })
    this.holders = new SpaceHolders({
      store,
      sizes: this.sizes,
      features: this.features,
      isOpenToAll: () => this.#isOpenToAll,
    })
    store.holders = this.holders
    engine.listen({ serving: () => this.memory.loaded() })
    this.#followRetention(carrier, new DeletedUnread(core))

    // replicas get the tables in this order, and features start and stop in it
    this.register({ tables: [topics, policies.table, retained.starts.table, mappings, groups, offsets] })
    this.register({
      estimates: {
        topics: () => topics.memoryBytes,
        groups: () => groups.memoryBytes + offsets.memoryBytes,
        consumers: () => clients.memoryBytes + locks.memoryBytes,
        definitions: () => this.bridge.delays.sends.memoryBytes,
      },
    })
    this.register({ checkTables: () => refuseLostPolicies(store, policies) })
    this.register(
      this.tierState,
      { tables: [this.offsetChanges] },
      new Leftovers({ ...core, pops: this.pops }),
    )
    this.register(this.tableCopies.feature, this.startMover, carrier, offsetsAhead(core))
    this.register(timeSwitches(core), systemNames(core), this.closingQueues, this.stats, this.devices)
    this.register(this.delays, this.timers, this.transactions, this.dedup, consumerFilters)
    this.register(this.pulls, this.pops, this.popRequests, this.popNotifications, this.requestModes)
    this.register(new ClientUpkeep({ ...core, pulls: this.pulls }), this.lateReaders, this.confirmations)
    this.register(this.lite, { holders: () => hostHolders(hosts, this.sizes) })
    this.register(this.history, { tables: [this.alerts, this.ownAlerts] }, this.producers, this.queues)
    this.register(hosts, this.sessions, this.catalogue)
    for (const factory of parts.features) this.#added.set(factory, factory.create(this))
    // a new leader deletes topics, for which all other features must have started
    this.register(...this.#added.values(), this.deletions)
    // a slave that has its cut must have all other tables
    this.register({ tables: [this.tierState.table] })
  }

  /** @throws MqError internal if the broker was created without this factory */
  feature<Feature extends BrokerFeature>(factory: FeatureFactory<Feature>): Feature {
    const feature = this.#added.get(factory)
    if (!feature) throw new MqError('internal', `the broker was created without the feature ${factory.name}`)
    return feature as Feature
  }

  /** The part that handles the receipt of a popped message. */
  acksOf({ topic }: HeldMessage): Pick<PopAcks, 'ack' | 'changeInvisible' | 'renew' | 'visibleMs'> {
    return this.lite.index.has(topic) ? this.lite.flights : this.pops.acks
  }

  /** See `PopDeadLetters.move`. */
  deadLetter(message: HeldMessage): Promise<void> {
    return (this.lite.index.has(message.topic) ? this.lite.flights : this.pops.deadLetters).move(message)
  }

  /** Called when this slave has all messages of its master, which accepts no more. */
  hasAllMessages(): void {
    this.history.ownCommits.isIncomplete = false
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

  /** Whether no protocol has users or rules. */
  get #isOpenToAll(): boolean {
    const hasHostUsers = this.store.features.state.used.includes('host-users')
    return !this.settings.hasUsers && !hasHostUsers && !this.devices.tables.some(({ isInForce }) => isInForce)
  }

  #followRetention(carrier: Carrier, deletedUnread: DeletedUnread): void {
    const neededFrom = async (minOffset: number): Promise<number> => {
      // a slave does not know which messages wait, so it keeps what its master has
      if (this.role.isSlave) return (await this.replication?.masterLogStart?.()) ?? 0
      const retainedFrom = await this.retainedFrom(minOffset)
      if (retainedFrom < minOffset && !this.scope.isClosed) this.startMover.expireAround(retainedFrom)
      return Math.min(this.replication?.neededFrom ?? minOffset, retainedFrom)
    }
    // a full disk may have no space to store waiting messages again. Only those of exchanges must stay even then
    const neededByForce = async (minOffset: number): Promise<number> => {
      if (!this.bridge.delays.isUsed) return minOffset
      if (this.role.isSlave) return neededFrom(minOffset)
      return this.bridge.delays.mayWaitIn(this.timers) ? this.timers.retainFrom(minOffset) : minOffset
    }
    this.timers.drainWhile(
      () =>
        !this.store.deletesForSpace ||
        (this.bridge.delays.isUsed && this.bridge.delays.mayWaitIn(this.timers)),
    )
    this.store.keeper = this.keeper
    this.store.waitingFrom = async (minOffset, isForced) => {
      const end = Math.min(minOffset, await (isForced ? neededByForce : neededFrom)(minOffset))
      return this.keeper.canSort ? end : carrier.waitingFrom(end, isForced)
    }
    this.store.onDeleted = async () => {
      // the offsets of a slave are behind those of its master
      if (this.role.isSlave) return
      await deletedUnread.check()
      await this.deletions.abandoned.deleteExpired()
    }
  }
}
