import { MqError } from '../../base/errors.ts'
import type { Connection, Endpoint, Host, Listener, Timer } from '../../base/host.ts'
import { endpointOf, endpointText } from '../../base/written/address.ts'
import type { Broker } from '../../broker/broker.ts'
import type { KafkaFigures } from '../../broker/stats/kafka-figures.ts'
import { CallAudit } from '../../gateways/kafka/audit/call-audit.ts'
import { KafkaGateway } from '../../gateways/kafka/kafka-gateway.ts'
import type { KafkaParts } from '../../gateways/kafka/kafka-parts.ts'
import type { RocketmqGateway } from '../../gateways/rocketmq/rocketmq-gateway.ts'
import { KAFKA_ADDRESS_INFO, KAFKA_MARKS_INFO, KAFKA_REFUSED_INFO } from '../../protocol/body/cluster-info.ts'
import type { RaftStatus, ReplicationStatus } from '../../protocol/body/replication-status.ts'
import type { ForwardedKafkaCall } from '../../protocol/model/forwarded-kafka-call.ts'
import { type KafkaNode, type KafkaNodes, NO_KAFKA_NODES } from '../../protocol/model/kafka-nodes.ts'
import type { Peer } from '../../replication/raft/links/peer.ts'
import type { Auth } from '../../security/auth.ts'
import { advertisedHost } from '../config/addresses.ts'
import { otherUseOf } from '../config/ports.ts'
import type { LiveConfig } from '../config/live-config.ts'
import type { Histories } from '../system/histories.ts'
import { KAFKA_PORT, listenFor } from '../config/listening.ts'
import { BrokerCluster } from '../../gateways/kafka/cluster/broker-cluster.ts'
import { CallNotes } from '../../gateways/kafka/call-notes.ts'
import { MemberNodes } from '../../gateways/kafka/cluster/member-nodes.ts'
import type { NodeSource } from '../../gateways/kafka/cluster/node-source.ts'
import { ReplicaNodes } from '../../gateways/kafka/cluster/replica-nodes.ts'
import { SpreadTopics } from '../../gateways/kafka/cluster/spread-topics.ts'
import { WaitingConnections } from './waiting-connections.ts'

const TICK_MS = 1000

/** Clients ask a broker that they are connected to. One that knows no leader for this long sends them to the others. */
const LEADERLESS_TICKS_MAX = 3

interface Parts extends Pick<KafkaParts, 'budget' | 'turn'> {
  readonly host: Host
  readonly config: LiveConfig
  readonly auth: Pick<Auth, 'authority'>
  readonly histories: Histories
}

/** A broker that has started. */
interface Served extends Pick<KafkaParts, 'gate'> {
  readonly broker: Broker
  /** Sends the requests to NameServers and other brokers. */
  readonly rocketmq: RocketmqGateway
}

interface Serving {
  readonly served: Served
  readonly source: NodeSource
  readonly topics: SpreadTopics
  readonly cluster: BrokerCluster
  readonly gateway: KafkaGateway
}

/**
 * The port for Kafka clients. It stays open while the broker of the process is replaced. Each broker gets a new gateway
 * in each of its roles, so no connection and no state of a coordinator outlasts a leadership.
 */
export class KafkaPort implements KafkaFigures {
  readonly #parts: Parts
  readonly #notes: CallNotes
  readonly #waiting: WaitingConnections
  /** Gateways that still owe responses. */
  readonly #ending = new Map<KafkaGateway, Promise<void>>()
  /** See `MemberNodes`. */
  readonly #heardMs = new Map<string, number>()
  /** See `ReplicaNodes`. */
  readonly #former = new Map<number, { node: KafkaNode; atMs: number }>()
  #listener: Listener | undefined
  #advertised: Endpoint = { host: '', port: 0 }
  #serving: Serving | undefined
  #timer: Timer | undefined
  #leaderlessTicks = 0

  constructor(parts: Parts) {
    this.#parts = parts
    this.#notes = new CallNotes(parts.host.clock)
    this.#waiting = new WaitingConnections(parts.host.clock)
  }

  /** Where it listens. */
  get endpoint(): Endpoint | undefined {
    return this.#listener?.endpoint
  }

  /** `host:port` that clients get. */
  get address(): string {
    return endpointText(this.#advertised)
  }

  /** The Kafka port's part of the extended runtime info. */
  get facts(): Record<string, string> {
    return {
      [KAFKA_ADDRESS_INFO]: this.address,
      [KAFKA_MARKS_INFO]: this.#notes.marks.join(' '),
      [KAFKA_REFUSED_INFO]: this.#notes.refusedTopics.join(' '),
    }
  }

  get connectionCount(): number {
    return this.#serving?.gateway.connectionCount ?? 0
  }

  get calls(): KafkaFigures['calls'] {
    return this.#notes.calls
  }

  get nodes(): KafkaNodes {
    return this.#serving?.source.list() ?? NO_KAFKA_NODES
  }

  /** Whether all calls have their responses after `drain`. */
  get isDrained(): boolean {
    return this.#ending.size === 0
  }

  /** @throws MqError portTaken, badSetting */
  async open(): Promise<void> {
    const { config, host } = this.#parts
    const { advertisedKafkaAddress, bindAddress, kafkaListenPort: port } = config.values
    const use = otherUseOf(config.values, port)
    if (use !== undefined)
      throw new MqError('portTaken', `port ${port} is ${use}: choose another port with --kafka-listen-port`)
    const given = advertisedKafkaAddress === '' ? undefined : endpointOf(advertisedKafkaAddress)
    const clientsHost = given?.host ?? advertisedHost(config.values)
    const at = { host: bindAddress, port }
    this.#listener = await listenFor(KAFKA_PORT, at, () => host.net.listen(at, this.#accept, 'clients'))
    this.#advertised = given ?? { host: clientsHost, port: this.#listener.endpoint.port }
    this.#tick()
  }

  /** Serves clients with a broker that is in no Raft group. */
  serveBroker(served: Served, slavesAtStart: readonly string[]): void {
    const { broker, rocketmq: gateway } = served
    const isSlave = broker.settings.isSlave === true
    const status = (): ReplicationStatus | undefined => broker.replication?.status()
    const own = this.#advertised
    this.#serve(
      served,
      new ReplicaNodes({
        ...broker.host,
        former: this.#former,
        own,
        isSlave,
        slavesAtStart,
        status,
        gateway,
      }),
    )
  }

  /** Serves clients with a member of a Raft group. It is the leader if it has a `gate`. */
  serveMember(served: Served, peers: ReadonlyMap<string, Peer>): void {
    const { broker, gate } = served
    const status = (): RaftStatus | undefined => broker.replication?.status().raft
    const [own, isLeader] = [this.#advertised, gate !== undefined]
    this.#serve(
      served,
      new MemberNodes({ ...broker.host, heardMs: this.#heardMs, own, isLeader, peers, status }),
    )
  }

  /**
   * Handles a call that a follower or slave has passed on.
   * @throws MqError
   */
  async handleForwarded(call: ForwardedKafkaCall): Promise<Buffer> {
    if (this.#serving?.cluster.isLeader) return this.#serving.gateway.handleForwarded(call)
    throw new MqError('notMaster', 'this broker does not lead the Kafka clients of its name at present')
  }

  /** Ends the waiting calls, and closes each connection when the others have their responses. New connections wait. */
  async drain(): Promise<void> {
    const gateway = this.#serving?.gateway
    this.#serving = undefined
    if (gateway)
      this.#ending.set(
        gateway,
        gateway.close().then(() => void this.#ending.delete(gateway)),
      )
    await Promise.all(this.#ending.values())
  }

  /** Closes all connections at once, as in a crash. New connections wait. */
  abandon(): void {
    for (const gateway of [this.#serving?.gateway, ...this.#ending.keys()]) gateway?.abandon()
    this.#serving = undefined
  }

  /** Accepts no more connections. */
  async close(): Promise<void> {
    this.#timer?.cancel()
    await this.#listener?.close()
    for (const connection of this.#waiting.takeAll()) connection.destroy()
  }

  #serve(served: Served, source: NodeSource): void {
    const { auth, budget, config, histories, host, turn } = this.#parts
    const { broker, gate, rocketmq } = served
    void this.drain()
    const { brokerName } = broker.settings
    const has = (topic: string): boolean => broker.topics.get(topic) !== undefined
    const topics = new SpreadTopics({ host, brokerName, routes: rocketmq.clusterQueues, has })
    const cluster = new BrokerCluster(host.clock, source, topics, rocketmq)
    const { authority } = auth
    const gateway = new KafkaGateway(broker, {
      turn,
      budget,
      settings: config.values,
      cluster,
      authority,
      gate,
      watcher: this.#notes,
      auditor: new CallAudit(histories.brokerAudit, host.log),
    })
    this.#serving = { served, source, topics, cluster, gateway }
    source.tick()
    for (const connection of this.#waiting.takeAll()) gateway.accept(connection)
  }

  readonly #accept = (connection: Connection): void => {
    if (this.#serving) this.#serving.gateway.accept(connection)
    else this.#waiting.add(connection)
  }

  readonly #tick = (): void => {
    const { clock, tickClock = clock } = this.#parts.host
    this.#timer = tickClock.after(TICK_MS, this.#tick)
    this.#waiting.tick()
    const serving = this.#serving
    if (serving && serving.source.isLeader !== serving.cluster.isLeader)
      this.#serve(serving.served, serving.source)
    else if (serving) this.#refresh(serving)
  }

  #refresh({ cluster, gateway, source, topics }: Serving): void {
    source.tick()
    topics.tick(gateway.connectionCount > 0)
    this.#leaderlessTicks = cluster.leaderId < 0 ? this.#leaderlessTicks + 1 : 0
    if (this.#leaderlessTicks % (LEADERLESS_TICKS_MAX + 1) === LEADERLESS_TICKS_MAX) gateway.disconnect()
  }
}
