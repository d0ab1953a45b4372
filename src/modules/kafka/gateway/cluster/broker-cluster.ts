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
import { GroupViews, VIEW } from './group-views.ts'
import type { NodeHistory } from './node-history.ts'
import type { NodeList, NodeSource } from './node-source.ts'
import { shareHistory } from './shared-history.ts'
import { SpreadTopics } from './spread-topics.ts'

/** A response reads the nodes for each of its topics. */
const LIST_MS_MAX = 10

/** How long a client waits for a leader, and how often a slave asks for its master meanwhile. */
const LEADER_MS_MAX = 1500
const ASK_MS = 100

/** How long a client of a master that has just started waits for the list of its slaves. */
const COMPLETE_MS_MAX = 1000

interface Parts {
  readonly broker: Broker
  readonly cluster: Cluster
  /** The address of this broker for Kafka clients. */
  readonly own: KafkaAddress
  readonly history: NodeHistory
}

/** The cluster that one gateway shows. Its role never changes: a broker in another role gets a new gateway. */
export class BrokerCluster implements KafkaCluster {
  readonly isLeader: boolean
  /** Called when the gateway ends. Other brokers get an empty node list until the next one begins. */
  readonly close: () => void
  readonly #broker: Broker
  readonly #clock: Clock
  readonly #source: NodeSource
  readonly #topics: SpreadTopics
  readonly #cluster: Cluster
  readonly #views: GroupViews
  readonly #floors: EpochFloors | undefined
  #askedMs = Number.NEGATIVE_INFINITY
  #list: (GroupView & NodeList) | undefined
  #listedMs = Number.NEGATIVE_INFINITY

  constructor({ broker, cluster, history, own }: Parts) {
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
      ? peers.serve(VIEW, () => this.#present, { awaitsCommit: false })
      : undefined
    // the ids change when the group enters
    const unwatch = peers.watch(() => {
      this.#list = undefined
    })
    const stopNodes = cluster.calls.serve(KAFKA_NODES, (epoch) => {
      // clients that a former master has served would ignore a lower epoch
      broker.history.sawEpoch(epoch)
      return this.#source.list()
    })
    this.#floors = this.isLeader ? new EpochFloors(broker, this) : undefined
    const stopHistory = this.isLeader ? shareHistory(broker) : undefined
    this.close = () => {
      for (const stop of [stopView, unwatch, stopNodes, stopHistory, this.#floors?.close]) stop?.()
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
    return this.#views.around(this.#present).nodes
  }

  get downIds(): readonly number[] {
    return this.#views.around(this.#present).downIds
  }

  viewOf(group: string): GroupView {
    return group === this.#broker.settings.brokerName ? this.#present : this.#views.of(group)
  }

  refresh(): Promise<unknown> | undefined {
    return this.#views.refresh()
  }

  get ownId(): number {
    return this.#present.ownId
  }

  get leaderId(): number {
    return this.#present.leaderId
  }

  /** The catalogue knows groups that are down, and the NameServers know brokers outside the catalogue. */
  isElsewhere(topic: string): boolean {
    const shares = this.#broker.definitions.shared?.view.sharesOf(topic)
    if (shares) for (const { group } of shares) if (this.#isOutside(group)) return true
    return this.#topics.isElsewhere(topic)
  }

  /** Topics name a removed group until they have other queues. */
  #isOutside(group: string): boolean {
    const { catalogue } = this.#broker
    if (this.#broker.feature(kafkaState).peers.has(group)) return false
    return catalogue.get(GROUPS, group) !== undefined || !catalogue.get(CLOSED_GROUPS, group)
  }

  whenEpochsReached(topics: readonly string[]): Promise<void> | undefined {
    return this.#floors?.whenReached(topics)
  }

  /** Also waits for the brokers: a client keeps their list for minutes, and needs it to find a promoted slave. */
  async lookUp(topics: Iterable<string>): Promise<void> {
    const source = this.#source
    if (source.isIncomplete) await waitUntil(this.#clock, () => !source.isIncomplete, COMPLETE_MS_MAX)
    await Promise.all([this.#topics.lookUp(topics), this.refresh()])
  }

  /** Waits for a leader, because librdkafka's admin client does not ask again after a response without one. */
  async forward(call: ForwardedKafkaCall): Promise<Buffer | undefined> {
    if (this.leaderId < 0) await waitUntil(this.#clock, () => this.#findsLeader(), LEADER_MS_MAX)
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

  #findsLeader(): boolean {
    const nowMs = this.#clock.monoMs()
    if (nowMs - this.#askedMs >= ASK_MS) {
      this.#askedMs = nowMs
      this.#source.tick()
    }
    return this.leaderId >= 0
  }

  get #present(): GroupView & NodeList {
    const nowMs = this.#clock.monoMs()
    const leaderEpoch = this.#broker.history.epoch
    if (this.#list?.leaderEpoch === leaderEpoch && nowMs - this.#listedMs < LIST_MS_MAX) return this.#list
    this.#list = { downIds: [], ...this.#source.list(), leaderEpoch }
    if (!this.#source.isIncomplete) this.#listedMs = nowMs
    return this.#list
  }
}
