import type { HeapEstimators } from '../../../base/heap-budget.ts'
import { RateLimitedLog } from '../../../base/rate-limited-log.ts'
import type { Broker, FeatureFactory } from '../../../broker/broker.ts'
import type { BrokerFeature, SpaceHolder, Takeover } from '../../../broker/tables/lifecycle/broker-feature.ts'
import type { StoredTable } from '../../../broker/tables/metadata/metadata.ts'
import { idFrom } from '../../../broker/tables/metadata/topic-ids.ts'
import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'
import { CopyPromises } from './copy-promises.ts'
import { KafkaGroups } from './kafka-groups.ts'
import { KafkaOffsets } from './kafka-offsets.ts'
import { kafkaTopicOf } from './names.ts'
import { PeerGroups } from './peer-groups.ts'
import { ProducerIds } from './producer-ids.ts'
import { ProducerTransactions } from './producer-transactions.ts'
import { ShareStates } from './share-states.ts'
import { Slots } from './slots.ts'
import { StoredGroupConfigs } from './stored-group-configs.ts'
import { type BatchFormatSettings, TopicBatchFormats } from './topic-batch-formats.ts'
import { UsedTopics } from './used-topics.ts'

/** Clusters that were created at this feature level or later get a random Kafka cluster id. */
const RANDOM_ID_LEVEL = 4

/**
 * The stored groups, offsets and transactions of Kafka clients. A broker without a Kafka port has them too: it must
 * copy its master's tables, and end the transactions that block other consumers.
 */
export class KafkaState implements BrokerFeature {
  readonly estimates: HeapEstimators
  readonly groupConfigs: StoredGroupConfigs
  readonly kafkaGroups: KafkaGroups
  readonly kafkaOffsets: KafkaOffsets
  readonly peers: PeerGroups
  readonly producerIds: ProducerIds
  readonly producerTransactions: ProducerTransactions
  readonly shareStates = new ShareStates()
  readonly slots: Slots
  readonly topicForms: TopicBatchFormats
  readonly usedTopics: UsedTopics
  readonly tables: readonly StoredTable[]
  /** Returns `host:port` for Kafka's tools. Empty if the Kafka port is off. */
  address = (): string => ''
  readonly #broker: Broker

  constructor(broker: Broker) {
    this.peers = new PeerGroups(broker)
    const { claims, clients, host, offsets, producers } = broker
    const slots = new Slots(broker, this.peers)
    const kafkaGroups = new KafkaGroups(clients, host.clock, slots)
    const kafkaOffsets = new KafkaOffsets({ ...broker, kafkaGroups })
    const ids = new ProducerIds(host.clock, host.random.fork('producer ids'))
    const log = new RateLimitedLog(host.log, host.clock)
    const transactions = new ProducerTransactions({
      ...broker,
      obsolete: broker.retention.obsolete,
      ids,
      kafkaOffsets,
      log,
      promises: new CopyPromises(broker),
      slots,
    })
    this.#broker = broker
    this.estimates = { ...transactions.estimates, groups: () => kafkaOffsets.table.memoryBytes }
    this.groupConfigs = new StoredGroupConfigs(broker)
    this.kafkaGroups = kafkaGroups
    this.kafkaOffsets = kafkaOffsets
    this.producerIds = ids
    this.producerTransactions = transactions
    this.slots = slots
    this.topicForms = new TopicBatchFormats(broker)
    this.usedTopics = new UsedTopics(broker, kafkaGroups, this.topicForms)
    broker.definitions.pinnedTopics = async () =>
      (await this.usedTopics.list()).map((name) => kafkaTopicOf(name) ?? name)
    broker.definitions.pinningClients = 'Kafka clients'
    broker.definitions.pinningGroups = () => this.peers.groups
    this.tables = [
      kafkaGroups.table,
      kafkaOffsets.table,
      ids.table,
      ...transactions.tables,
      this.groupConfigs.table,
      this.shareStates.table,
      this.topicForms.table,
      this.usedTopics.table,
    ]
    claims.add(kafkaGroups)
    offsets.metadata = kafkaOffsets
    producers.transactionOwners = () =>
      [...transactions.all.values()].filter(({ status }) => status === 'open')
  }

  /** Whether the cluster is new, and this store does not have its random cluster id yet. */
  get lacksClusterId(): boolean {
    const { level, levelMin } = this.#broker.store.features.state
    // A cluster that was upgraded to this level has a raised `levelMin`, and so does not count as new.
    return level >= RANDOM_ID_LEVEL && levelMin < RANDOM_ID_LEVEL && this.producerIds.clusterId === undefined
  }

  /** Lists the disk space that open transactions hold: the records that `read_committed` consumers cannot get yet. */
  async *holders(): AsyncIterable<SpaceHolder> {
    const { store, views } = this.#broker
    const { sizes } = this.#broker.retention
    for (const { id, queues, status } of this.producerTransactions.all.values()) {
      if (status !== 'open' || this.address() === '') continue
      let bytes = 0
      for (const { queueId, topic } of queues) {
        const queue = store.queues.existing(topic, queueId)
        if (!queue) continue
        const { end, stableEnd, start } = views.of(queue, 'topic', 'uncommitted')
        const part = (end - stableEnd) / Math.max(end - start, 1)
        bytes += part * (await sizes.ofQueue(queue)).liveBytes
      }
      const tool = ['kafka-transactions.sh', '--bootstrap-server', this.address()]
      yield {
        kind: 'open transaction',
        name: id,
        owner: { topics: Array.from(queues, ({ topic }) => topic) },
        bytes,
        command: [...tool, 'forceTerminateTransaction', `--transactionalId=${id}`],
      }
    }
  }

  opened(): void {
    this.peers.update()
  }

  start(takeover: Takeover): void {
    // Store the id even without a Kafka port: later, the feature levels no longer show that the cluster was new.
    if (this.lacksClusterId)
      this.producerIds.storeClusterId(idFrom(this.#broker.host.random.fork('cluster id').bytes(16)))
    this.shareStates.start(this.#broker)
    this.kafkaGroups.start(takeover.mayHaveLost)
    this.producerTransactions.start(takeover)
    this.peers.start()
  }

  /** Called when a Kafka client has created a topic. */
  topicCreated(topic: string, settings: BatchFormatSettings): void {
    // Skip a topic without local queues. The broker groups that have them get its pin from the catalogue.
    if (!this.#broker.topics.get(topic)) return
    this.topicForms.created(topic, settings)
    this.usedTopics.markUsed(topic)
  }

  clockSet(byMs: number): void {
    this.kafkaGroups.clockSet(byMs)
    this.producerTransactions.clockSet(byMs)
  }

  offsetReplaced(group: string, queue: TopicQueue): void {
    this.shareStates.forget(group, queue)
    this.producerTransactions.offsetReplaced(group, queue)
  }

  groupDeleted(group: string, isOffsetsToo: boolean): void {
    if (!isOffsetsToo) return
    this.kafkaOffsets.groupDeleted(group)
    this.producerTransactions.groupDeleted(group)
  }
}

export const kafkaState: FeatureFactory<KafkaState> = {
  name: 'kafka',
  create: (broker) => new KafkaState(broker),
}
