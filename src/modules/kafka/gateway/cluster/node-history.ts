import type { Broker } from '../../../../broker/broker.ts'
import type { Cluster } from '../../../../cluster/cluster.ts'
import type { KafkaAddress, KafkaNode } from '../../../../protocol/model/kafka-nodes.ts'
import { kafkaState } from '../../model/kafka-state.ts'
import { MemberNodes } from './member-nodes.ts'
import type { NodeSource } from './node-source.ts'
import { ReplicaNodes } from './replica-nodes.ts'

/** Remembers the brokers listed for Kafka clients, so that they stay listed when this broker changes its role. */
export class NodeHistory {
  readonly #lastContactMs = new Map<string, number>()
  readonly #formerNodes = new Map<number, { node: KafkaNode; atMs: number }>()
  readonly #sources = new WeakMap<Cluster, NodeSource>()

  /** @param own the address of this broker for Kafka clients */
  sourceOf(broker: Broker, cluster: Cluster, own: KafkaAddress): NodeSource {
    const { history, host, settings } = broker
    const { peers } = broker.feature(kafkaState)
    const parts = {
      ...host,
      peers,
      cluster,
      history,
      own,
      heardMs: this.#lastContactMs,
      former: this.#formerNodes,
    }
    const source =
      this.#sources.get(cluster) ?? (settings.isRaftMember ? new MemberNodes(parts) : new ReplicaNodes(parts))
    this.#sources.set(cluster, source)
    return source
  }
}
