import { MqError } from '../base/errors.ts'
import type { HeapBudget } from '../base/heap-budget.ts'
import type { Clock, Disk, Host, Logger } from '../base/host.ts'
import { pushAll } from '../base/lists.ts'
import { LongRequests } from '../base/long-requests.ts'
import type { Metric } from '../base/metric.ts'
import { RateLimitedLog } from '../base/rate-limited-log.ts'
import { Scope } from '../base/scope.ts'
import type { StoreFile } from '../base/store-file.ts'
import type { Turn } from '../base/turn.ts'
import { hostBytes } from '../protocol/message/message-codec.ts'
import { Arrivals } from '../store/consume-queue/arrivals.ts'
import type { MessageStore } from '../store/message-store.ts'
import type { RecoveryReport } from '../store/recovery/recovery.ts'
import { Definitions } from './admin/definitions.ts'
import { Deletions } from './admin/deletions.ts'
import { MessageQuery } from './admin/message-query.ts'
import type { RegistrationState } from './admin/registration-state.ts'
import { StoreAdmin } from './admin/store-admin.ts'
import { type BrokerParts, type Monitors, metadataOf } from './broker-parts.ts'
import type { BrokerSettings } from './broker-settings.ts'
import { coreFeatures, lastFeatures } from './core-features.ts'
import { QueueEngine } from './queues/queue-engine.ts'
import { QueueSpaceReclaimer } from './queues/space/queue-space-reclaimer.ts'
import { RetainedRecords } from './retention/carrying/retained-records.ts'
import { RetentionParts } from './retention/retention-parts.ts'
import type { StartOffsets } from './retention/start-offsets.ts'
import { TopicPolicies } from './retention/topic-policies.ts'
import { TopicRetention } from './retention/topic-retention.ts'
import type { Role } from './role.ts'
import { mayBeCopy } from './send/copied-records.ts'
import { MessageCopier } from './send/message-copier.ts'
import { MessageSender } from './send/message-sender.ts'
import { timerDiversion } from './send/timer/timer-message.ts'
import { TimerSchedule } from './send/timer/timer-schedule.ts'
import { storeOwnerOf } from './store-owner.ts'
import { AlertTable } from './tables/alerts/alert-table.ts'
import { Catalogue } from './tables/catalogue/catalogue.ts'
import type { BrokerFeature } from './tables/lifecycle/broker-feature.ts'
import { Lifecycle } from './tables/lifecycle/lifecycle.ts'
import { AnnouncedDeletions } from './tables/metadata/announced-deletions.ts'
import type { Metadata } from './tables/metadata/metadata.ts'
import { SubscriptionGroupTable } from './tables/metadata/subscription-group-table.ts'
import { TopicTable } from './tables/metadata/topic-table.ts'
import { ColdReads } from './tables/quotas/cold-reads.ts'
import { Quotas } from './tables/quotas/quotas.ts'
import { TierState } from './tables/tier/tier-state.ts'
import type { Tiering } from './tables/tier/tier-status.ts'
import { ClientRegistry } from './topics/clients/client-registry.ts'
import { GroupClaims } from './topics/clients/group-claims.ts'
import { Deduplication } from './topics/dedup/deduplication.ts'
import { ClosingQueues } from './topics/offsets/closing-queues.ts'
import { ConsumerOffsets } from './topics/offsets/consumer-offsets.ts'
import { type InFlightMessages, inFlightOf } from './topics/offsets/in-flight-messages.ts'
import { LateReaders } from './topics/offsets/late-readers.ts'
import { LogEpochs } from './topics/offsets/log-epochs.ts'
import { OffsetChanges } from './topics/offsets/offset-changes.ts'
import { OffsetQueries } from './topics/offsets/offset-queries.ts'
import { ReadersAhead } from './topics/offsets/readers-ahead.ts'
import { SlaveReads } from './topics/offsets/slave-reads.ts'
import { Producers } from './topics/producers/producers.ts'
import { Confirmations } from './topics/replication/confirmations.ts'
import { LogTakeover } from './topics/replication/log-takeover.ts'
import type { Replication } from './topics/replication/replication.ts'
import { TableCopies } from './topics/replication/table-copies.ts'
import { RetryOwners } from './topics/retries/retry-owners.ts'
import { QueueMappings } from './topics/static/queue-mappings.ts'
import { BrokerCounters } from './topics/stats/broker-counters.ts'
import { BrokerStats } from './topics/stats/broker-stats.ts'
import { QueueViews } from './topics/view/queue-views.ts'
import { RemoteLoads } from './topics/view/remote-loads.ts'

/** Creates a broker feature that is not part of the core, such as the state of a protocol module. */
export interface FeatureFactory<Feature extends BrokerFeature = BrokerFeature> {
  readonly name: string
  /** The feature's store files, besides tables. Listed here, as backups and truncations run without a broker. */
  readonly files?: readonly StoreFile[]
  /** Called when the core and the features of earlier factories exist, before the store opens. */
  create(broker: Broker): Feature
}

/**
 * The core that all modules share: topics, consumer groups, messages, offsets and queues. Most components get the
 * broker itself and declare in an interface what they use. Their constructors may read only earlier components.
 */
export class Broker {
  readonly settings: BrokerSettings
  /** Whether this broker is a master or a slave. A role change updates this object in place. */
  readonly role: Role
  readonly host: Host
  readonly clock: Clock
  readonly disk: Disk
  readonly log: Logger
  readonly turn: Turn
  /** Schedules a callback for later in the current turn. See `Turn.addWork`. */
  readonly addWork = (callback: () => void): void => this.turn.addWork(callback)
  readonly scope: Scope
  readonly memory: HeapBudget
  readonly memoryBytes: number
  readonly longRequests: LongRequests
  readonly store: MessageStore
  /** The address of this broker in the format of the log. */
  readonly storeHost: Buffer
  readonly monitors: Monitors

  readonly metadata: Metadata
  readonly catalogue: Catalogue
  readonly topics: TopicTable
  readonly groups: SubscriptionGroupTable
  readonly quotas = new Quotas()
  readonly coldReads: ColdReads
  readonly alerts = new AlertTable('shared')
  readonly ownAlerts = new AlertTable('own')
  readonly announcedDeletions = new AnnouncedDeletions()
  readonly tierState: TierState

  readonly mappings: QueueMappings
  readonly policies: TopicPolicies
  readonly offsets: ConsumerOffsets
  readonly offsetChanges: OffsetChanges
  readonly slaveReads: SlaveReads
  readonly clients: ClientRegistry
  readonly claims: GroupClaims
  readonly arrivals: Arrivals
  readonly counters: BrokerCounters
  readonly stats: BrokerStats
  readonly producers: Producers
  readonly retained: RetainedRecords
  readonly starts: StartOffsets
  readonly topicRetention: TopicRetention
  readonly views: QueueViews
  readonly messages: MessageQuery
  readonly retryOwners: RetryOwners
  readonly dedup: Deduplication
  readonly epochs: LogEpochs
  readonly readersAhead: ReadersAhead
  readonly lateReaders: LateReaders
  readonly confirmations: Confirmations
  readonly queries: OffsetQueries
  readonly closingQueues: ClosingQueues
  readonly history: LogTakeover
  readonly tableCopies: TableCopies

  readonly sender: MessageSender
  readonly copier: MessageCopier
  readonly timers: TimerSchedule
  readonly queues: QueueEngine

  readonly retention: RetentionParts
  readonly deletions: Deletions
  readonly definitions: Definitions
  readonly files: StoreAdmin
  readonly inFlight: InFlightMessages
  readonly lifecycle: Lifecycle

  /** Tiered storage. Set if the broker has a bucket. */
  tiering: Tiering | undefined
  /** Set if the broker has slaves or a master. */
  replication: Replication | undefined
  /** The metrics of the protocols that serve this broker. */
  gatewayMetrics: readonly Metric<undefined>[] = []
  /** Returns the registration state at each NameServer. Set by the component that registers the broker. */
  registrations: () => readonly RegistrationState[] = () => []
  readonly #features: BrokerFeature[] = []
  readonly #created = new Map<FeatureFactory, BrokerFeature>()
  /** All features of the broker, in the order in which their hooks are called. */
  readonly features: readonly BrokerFeature[] = this.#features

  /** @throws MqError internal if two tables have the same name or journal key */
  // biome-ignore lint/complexity/noExcessiveLinesPerFunction: creates the parts, one after the other
  constructor(parts: BrokerParts & { readonly features: readonly FeatureFactory[] }) {
    const { memory, settings, store, turn } = parts
    const role = { ...parts.role }
    // Use the store's clock, because it detects jumps of the wall clock.
    const host = { ...parts.host, clock: store.clock }
    const { clock, log, random } = host
    const sparseLog = (): Logger => new RateLimitedLog(log, clock)
    this.settings = settings
    this.role = role
    this.host = host
    this.clock = clock
    this.disk = host.disk
    this.log = log
    this.turn = turn
    this.scope = new Scope(clock)
    this.memory = memory
    this.memoryBytes = host.processBytes ?? host.memoryBytes
    this.longRequests = new LongRequests(clock)
    this.store = store
    this.storeHost = hostBytes({ ip: settings.storeHost.host, port: settings.storeHost.port })
    this.monitors = parts.monitors ?? {}

    this.metadata = metadataOf(host, turn, store)
    this.catalogue = new Catalogue(settings.brokerName, this.scope)
    this.topics = new TopicTable(settings, role, store, host, memory)
    this.groups = new SubscriptionGroupTable(settings, clock, memory)
    this.coldReads = new ColdReads(settings.cold, host)
    this.tierState = new TierState(store)

    this.mappings = new QueueMappings(clock)
    this.policies = new TopicPolicies(store.features)
    this.offsets = new ConsumerOffsets(clock, this.addWork, memory)
    this.offsetChanges = new OffsetChanges(clock)
    this.slaveReads = new SlaveReads(clock)
    this.clients = new ClientRegistry(memory, settings.isRaftMember)
    this.claims = new GroupClaims(this.groups, this.clients)
    this.arrivals = new Arrivals()
    this.counters = new BrokerCounters(clock)
    this.stats = new BrokerStats(this)
    this.producers = new Producers(this)
    this.retained = new RetainedRecords({ ...this, log: sparseLog() })
    this.starts = this.retained.starts
    this.topicRetention = new TopicRetention(this)
    this.views = new QueueViews({
      store,
      isLocked: this.topics.isLocked,
      transactions: this.producers,
      topicStarts: this.starts,
      hasOneScope: this.topicRetention.hasOneScope,
      sources: [this.retained],
      remoteLoads: new RemoteLoads({ ...this, log: sparseLog() }),
      scopeOf: (group) => this.claims.scopeOf(group),
    })
    this.messages = new MessageQuery(store, this.producers, this.topicRetention, this.topics.isLocked)
    this.retryOwners = new RetryOwners({ ...this, log: sparseLog() })
    this.dedup = new Deduplication(this)
    this.epochs = new LogEpochs(clock)
    this.readersAhead = new ReadersAhead(this)
    this.lateReaders = new LateReaders(this)
    this.confirmations = new Confirmations(this)
    this.queries = new OffsetQueries(this)
    this.closingQueues = new ClosingQueues(this)
    this.history = new LogTakeover(this)
    this.tableCopies = new TableCopies({ ...this, ownCommits: this.history.ownCommits })

    this.sender = new MessageSender({ ...this, random: random.fork('sender'), processId: parts.processId })
    this.copier = new MessageCopier(store, this.storeHost)
    this.timers = new TimerSchedule(this)
    this.sender.addDiverters(timerDiversion(settings, store, this.topics))
    this.queues = new QueueEngine({ ...this, log: sparseLog() })

    this.retention = new RetentionParts({
      ...this,
      owner: new QueueSpaceReclaimer(store, () => this.queues),
      isTraced: (record, isKept) => mayBeCopy(record) || (isKept && this.dedup.isInWindow(record)),
    })
    this.deletions = new Deletions(this)
    this.definitions = new Definitions(this)
    this.files = new StoreAdmin(this)

    pushAll(this.#features, coreFeatures(this))
    for (const factory of parts.features) {
      const feature = factory.create(this)
      this.#created.set(factory, feature)
      this.#features.push(feature)
    }
    pushAll(this.#features, lastFeatures(this))
    this.queues.listen({ serving: () => memory.markLoaded() })
    this.inFlight = inFlightOf(this.features)
    this.lifecycle = new Lifecycle(this, {
      role,
      storeOwner: storeOwnerOf(this),
      bootMonoMs: parts.bootMonoMs,
    })
  }

  /** @throws MqError internal if the broker was created without this factory */
  feature<Feature extends BrokerFeature>(factory: FeatureFactory<Feature>): Feature {
    const feature = this.#created.get(factory)
    if (!feature) throw new MqError('internal', `the broker was created without the feature ${factory.name}`)
    return feature as Feature
  }

  /** Lets a factory insert features before an existing one, so that their hooks and tables come first. */
  addBefore(next: BrokerFeature, ...features: readonly BrokerFeature[]): void {
    const index = this.#features.indexOf(next)
    if (index < 0 || this.lifecycle)
      throw new MqError('internal', 'only a factory can add features, before an existing one')
    this.#features.splice(index, 0, ...features)
  }

  /** Opens the store and the tables, and recovers them. */
  open(): RecoveryReport {
    return this.lifecycle.open()
  }

  /** Stops the broker and closes its store. */
  close(): Promise<void> {
    return this.lifecycle.close()
  }

  /** Reason why messages are refused now; undefined if the broker is writable. */
  get refusal(): string | undefined {
    return this.store.refusal
  }
}
