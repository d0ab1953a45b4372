import { OtherServers } from '../../../cluster/other-servers.ts'
import type { KafkaAddress } from '../../../protocol/model/kafka-nodes.ts'
import { KAFKA_CALL, refuseAsFollower } from '../../../protocol/peer/kafka-calls.ts'
import type { GatewayContext } from '../../contract/gateway.ts'
import type { Management } from '../../contract/management.ts'
import { kafkaState } from '../model/kafka-state.ts'
import { BrokerCluster } from './cluster/broker-cluster.ts'
import { hasServedAlone, isJoinPending } from './cluster/cluster-join.ts'
import type { NodeHistory } from './cluster/node-history.ts'
import { KafkaGateway } from './kafka-gateway.ts'
import type { CallWatcher, KafkaSettings, LeaderParts } from './kafka-parts.ts'

/** After this many ticks without a known leader, the broker disconnects its clients so they try other brokers. */
const LEADERLESS_TICKS_MAX = 3

interface ClusterGatewayParts {
  /** The address of this broker for Kafka clients. */
  readonly own: KafkaAddress
  readonly directPorts: ReadonlySet<number>
  readonly history: NodeHistory
  readonly management: Management
  readonly settings: KafkaSettings
  readonly watcher: CallWatcher
}

/** A Kafka gateway that also lists the other brokers, and handles calls forwarded by replicas of its group. */
export class ClusterGateway extends KafkaGateway {
  readonly view: BrokerCluster
  readonly #own: Pick<LeaderParts, 'broker' | 'state'>
  readonly #unwatch: () => void
  #isLeading: boolean
  #leaderlessTicks = 0

  constructor(
    context: GatewayContext,
    { directPorts, history, management, own, settings, watcher }: ClusterGatewayParts,
  ) {
    const { access, broker, budget, cluster, turn } = context
    const view = new BrokerCluster({ broker, cluster, history, own })
    const { accounts, config } = management
    const server = { accounts, config, others: new OtherServers(broker, cluster) }
    super(broker, { server, turn, budget, settings, watcher, access, directPorts, cluster: view })
    this.view = view
    this.#own = { broker, state: broker.feature(kafkaState) }
    const { peers } = this.#own.state
    let { number } = peers
    this.#unwatch = peers.watch(() => {
      // Disconnect the clients if this group's number has changed, because their cached node ids are now wrong.
      if (peers.number !== number) this.disconnect()
      number = peers.number
    })
    this.#isLeading = view.isLeader
    cluster.calls.serve(KAFKA_CALL, (call) =>
      this.#isLeading ? this.handleForwarded(call) : refuseAsFollower(),
    )
  }

  /** Why clients must wait: before the group joins the Kafka cluster, they would cache its standalone ids. */
  get holdReason(): string | undefined {
    return isJoinPending(this.#own) && !hasServedAlone(this.#own)
      ? 'its group has not entered the Kafka cluster yet'
      : undefined
  }

  tick(): void {
    this.view.tick(this.connectionCount > 0)
    this.#leaderlessTicks = this.view.leaderId < 0 ? this.#leaderlessTicks + 1 : 0
    if (this.#leaderlessTicks % (LEADERLESS_TICKS_MAX + 1) === LEADERLESS_TICKS_MAX) this.disconnect()
  }

  override drain(): Promise<void> {
    this.#isLeading = false
    this.#unwatch()
    this.view.close()
    return super.drain()
  }
}
