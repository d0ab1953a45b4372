import { MqError } from '../../../../base/errors.ts'
import type { Clock } from '../../../../base/host.ts'
import { waitUntil } from '../../../../base/wait-until.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { Cluster } from '../../../../cluster/cluster.ts'
import { PeerRefusal } from '../../../../cluster/peer-calls.ts'
import { CLOSED_GROUPS } from '../../../../protocol/catalogue/drains.ts'
import { GROUPS } from '../../../../protocol/catalogue/groups.ts'
import type { ForwardedKafkaCall } from '../../../../protocol/model/forwarded-kafka-call.ts'
import type { KafkaAddress, KafkaNode } from '../../../../protocol/model/kafka-nodes.ts'
import { KAFKA_CALL, KAFKA_NODES } from '../../../../protocol/peer/kafka-calls.ts'
import { kafkaState } from '../../model/kafka-state.ts'
import type { GroupView, KafkaCluster } from '../kafka-parts.ts'
import { isAnnounced, topicOf } from '../kafka-topic.ts'
import { EpochFloors } from './epoch-floors.ts'
import { GET_GROUP_VIEW, GroupViews } from './group-views.ts'
import type { NodeHistory } from './node-history.ts'
import type { NodeList, NodeSource } from './node-source.ts'
import { serveHistoryChecks } from './shared-history.ts'
import { SpreadTopics } from './spread-topics.ts'

/** How long the Kafka node list is cached, because one response reads the list once per topic. */
const LIST_MS_MAX = 10

/** How long a forwarded call waits for a leader to become known. */
const LEADER_MS_MAX = 1500
const LEADER_POLL_MS = 100

/** How long a client waits for a freshly started master to list its slaves. */
const COMPLETE_MS_MAX = 1000

interface BrokerClusterParts {
  readonly broker: Broker
  readonly cluster: Cluster
  /** The address of this broker for Kafka clients. */
  readonly own: KafkaAddress
  readonly history: NodeHistory
}

/** The cluster as one gateway shows it to clients. Its role is fixed: a role change creates a new gateway. */
export class BrokerCluster implements KafkaCluster {
  readonly isLeader: boolean
  /** Called when the gateway ends. Other brokers get an empty node list until the next gateway starts. */
  readonly close: () => void
  readonly #broker: Broker
  readonly #clock: Clock
  readonly #source: NodeSource
  readonly #topics: SpreadTopics
  readonly #cluster: Cluster
  readonly #views: GroupViews
  readonly #epochFloors: EpochFloors | undefined
  #lastLeaderPollMs = Number.NEGATIVE_INFINITY
  #cachedNodeList: (GroupView & NodeList) | undefined
  #listedMs = Number.NEGATIVE_INFINITY

  constructor({ broker, cluster, history, own }: BrokerClusterParts) {
    const { definitions, host, settings } = broker
    this.isLeader = cluster.role === 'leader'
    this.#broker = broker
    this.#clock = host.clock
    this.#cluster = cluster
    this.#source = history.sourceOf(broker, cluster, own)
    this.#topics = new SpreadTopics({
      host,
      brokerName: settings.brokerName,
      placements: cluster.placements,
      isPeer: (name) => !this.#isOutside(name),
      isShared: (topic) => isAnnounced(topic) || (definitions.shared?.view.covers(topic) ?? false),
      has: (topic) => topicOf(broker, topic) !== undefined,
    })
    const { peers } = broker.feature(kafkaState)
    this.#views = new GroupViews(broker, peers)
    const stopView = this.isLeader
      ? peers.serve(GET_GROUP_VIEW, () => this.#ownGroupView, { awaitsCommit: false })
      : undefined
    // Drop the cached list, because node ids change when the broker group joins the Kafka cluster.
    const unwatch = peers.watch(() => {
      this.#cachedNodeList = undefined
    })
    const stopNodes = cluster.calls.serve(KAFKA_NODES, (epoch) => {
      // Record the other broker's leader epoch, because clients that saw it would ignore a lower one.
      broker.history.sawEpoch(epoch)
      return this.#source.list()
    })
    this.#epochFloors = this.isLeader ? new EpochFloors(broker, this) : undefined
    const stopHistory = this.isLeader ? serveHistoryChecks(broker) : undefined
    this.close = () => {
      for (const stop of [stopView, unwatch, stopNodes, stopHistory, this.#epochFloors?.close]) stop?.()
    }
    this.#source.tick()
  }

  /** Called once per second. */
  tick(hasClients: boolean): void {
    this.#source.tick()
    this.#topics.tick(hasClients)
    this.#views.tick(hasClients)
  }

  get nodes(): readonly KafkaNode[] {
    return this.#views.withAllGroups(this.#ownGroupView).nodes
  }

  get downIds(): readonly number[] {
    return this.#views.withAllGroups(this.#ownGroupView).downIds
  }

  viewOf(group: string): GroupView {
    return group === this.#broker.settings.brokerName ? this.#ownGroupView : this.#views.of(group)
  }

  refresh(): Promise<unknown> | undefined {
    return this.#views.refresh()
  }

  get ownId(): number {
    return this.#ownGroupView.ownId
  }

  get leaderId(): number {
    return this.#ownGroupView.leaderId
  }

  /** Whether a topic has queues outside this Kafka cluster, by the catalogue or by the NameServers. */
  isElsewhere(topic: string): boolean {
    const shares = this.#broker.definitions.shared?.view.sharesOf(topic)
    if (shares) for (const { group } of shares) if (this.#isOutside(group)) return true
    return this.#topics.isElsewhere(topic)
  }

  /** Whether a broker group is outside the Kafka cluster. False for a removed group that topics still refer to. */
  #isOutside(group: string): boolean {
    const { catalogue } = this.#broker
    if (this.#broker.feature(kafkaState).peers.has(group)) return false
    return catalogue.get(GROUPS, group) !== undefined || !catalogue.get(CLOSED_GROUPS, group)
  }

  whenEpochsReached(topics: readonly string[]): Promise<void> | undefined {
    return this.#epochFloors?.whenReached(topics)
  }

  /** Loads topic placements and the broker list. Clients cache that list, and need it to find a promoted slave. */
  async lookUp(topics: Iterable<string>): Promise<void> {
    const source = this.#source
    if (source.isIncomplete) await waitUntil(this.#clock, () => !source.isIncomplete, COMPLETE_MS_MAX)
    await Promise.all([this.#topics.lookUp(topics), this.refresh()])
  }

  /** Forwards a call to the leader, waiting for one first: librdkafka's admin client does not retry without one. */
  async forward(call: ForwardedKafkaCall): Promise<Buffer | undefined> {
    if (this.leaderId < 0) await waitUntil(this.#clock, () => this.#pollLeader(), LEADER_MS_MAX)
    if (this.leaderId < 0) return undefined
    const to = this.#cluster.leaderAddress
    if (to === '') throw new MqError('notMaster', 'the address of the leader is not known')
    try {
      return await this.#cluster.calls.forward(to, KAFKA_CALL, call, call.timeoutMs)
    } catch (error) {
      if (!(error instanceof PeerRefusal)) throw error
      const advice = error.isDenied ? '. Give both the same innerClientAuthenticationCredentials' : ''
      throw new MqError('refused', `the broker at ${to} refuses this one: ${error.reason}${advice}`, {
        cause: error,
      })
    }
  }

  #pollLeader(): boolean {
    const nowMs = this.#clock.monoMs()
    if (nowMs - this.#lastLeaderPollMs >= LEADER_POLL_MS) {
      this.#lastLeaderPollMs = nowMs
      this.#source.tick()
    }
    return this.leaderId >= 0
  }

  get #ownGroupView(): GroupView & NodeList {
    const nowMs = this.#clock.monoMs()
    const leaderEpoch = this.#broker.history.epoch
    if (this.#cachedNodeList?.leaderEpoch === leaderEpoch && nowMs - this.#listedMs < LIST_MS_MAX)
      return this.#cachedNodeList
    this.#cachedNodeList = { downIds: [], ...this.#source.list(), leaderEpoch }
    if (!this.#source.isIncomplete) this.#listedMs = nowMs
    return this.#cachedNodeList
  }
}
