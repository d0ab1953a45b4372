import { messageOf } from '../../../base/errors.ts'
import { boundTo, type Metric } from '../../../base/metric.ts'
import { endpointOf } from '../../../base/written/address.ts'
import type { Broker } from '../../../broker/broker.ts'
import type { Cluster } from '../../../cluster/cluster.ts'
import {
  KAFKA_ADDRESS_INFO,
  KAFKA_MARKS_INFO,
  KAFKA_REFUSED_INFO,
  KAFKA_USE_INFO,
  KAFKA_WARNING_INFO,
} from '../../../protocol/model/port-facts.ts'
import { KAFKA_CALL, refuseAsFollower } from '../../../protocol/peer/kafka-calls.ts'
import type { GatewayFactory } from '../../contract/gateway.ts'
import type { Service, ServiceContext } from '../../contract/service.ts'
import { kafkaState } from '../model/kafka-state.ts'
import type { CallStats } from './call-stats.ts'
import type * as GatewayCode from './gateway-code.ts'
import type { KafkaSettings } from './kafka-parts.ts'
import { kafkaMetrics } from './metrics.ts'
import { minInsyncWarningOf } from './min-insync.ts'
import { ignoredSettingsWarningOf, logSettingCaveats } from './setting-caveats.ts'

/** The Kafka service of one server process. It loads the gateway code on demand, and creates the gateways. */
export class KafkaService implements Service {
  readonly metrics: readonly Metric<undefined>[] = boundTo(kafkaMetrics, this)
  /** The call statistics. Undefined if the Kafka port is off. */
  notes: CallStats | undefined
  readonly #context: ServiceContext<KafkaSettings>
  #broker: Broker | undefined
  #code: typeof GatewayCode | undefined
  #updateMembership = (): void => undefined

  constructor(context: ServiceContext<KafkaSettings>) {
    this.#context = context
  }

  get connectionCount(): number {
    return this.#context.port.gateway?.connectionCount ?? 0
  }

  async load(): Promise<GatewayFactory> {
    this.#code = await import('./gateway-code.ts')
    const { CallStats, ClusterGateway, NodeHistory } = this.#code
    const { host, management, port, settings } = this.#context
    const [watcher, history] = [new CallStats(host.clock), new NodeHistory()]
    this.notes = watcher
    return (context) => {
      this.#updateMembership()
      return new ClusterGateway(context, {
        history,
        management,
        own: { ...endpointOf(port.address), ...(port.direct && { direct: port.direct }) },
        directPorts: port.directPorts,
        settings,
        watcher,
      })
    }
  }

  /** Called when the broker is open. It serves forwarded calls, which can arrive before the first gateway exists. */
  opened(broker: Broker, cluster: Cluster): void {
    this.#broker = broker
    logSettingCaveats(broker)
    broker.feature(kafkaState).producerTransactions.settings = this.#context.settings
    const { port } = this.#context
    broker.feature(kafkaState).address = () => (port.isServed ? port.address : '')
    if (this.#context.port.isServed) cluster.calls.serve(KAFKA_CALL, refuseAsFollower)
    this.#followCatalogue(broker, cluster)
  }

  /** Keeps this broker group in the Kafka cluster even without a Kafka port, for other groups' transactions. */
  #followCatalogue(broker: Broker, cluster: Cluster): void {
    const { host, port, settings } = this.#context
    let membership: GatewayCode.GroupMembership | undefined
    const load = async (): Promise<void> => {
      this.#code = await import('./gateway-code.ts')
      update()
    }
    const update = (): void => {
      if (!broker.catalogue.isJoined) return
      if (this.#code) membership ??= new this.#code.GroupMembership(broker, { cluster, port, settings })
      else if (broker.feature(kafkaState).peers.isMember)
        load().catch((error) =>
          host.log.error({ error: messageOf(error) }, 'could not load the code for Kafka'),
        )
      membership?.update()
    }
    this.#updateMembership = update
    broker.catalogue.listen(update)
    update()
  }

  facts(): Record<string, string> {
    const broker = this.#broker
    const use =
      broker &&
      this.#code?.kafkaUsageOf({ broker, state: broker.feature(kafkaState) }, this.connectionCount > 0)
    if (!this.notes || !this.#context.port.isServed) return use === 'member' ? { [KAFKA_USE_INFO]: use } : {}
    const warning =
      broker &&
      [minInsyncWarningOf(broker, this.#context.settings), ignoredSettingsWarningOf(broker)]
        .filter(Boolean)
        .join('. ')
    return {
      ...(use && { [KAFKA_USE_INFO]: use }),
      ...(warning && { [KAFKA_WARNING_INFO]: warning }),
      [KAFKA_ADDRESS_INFO]: this.#context.port.address,
      [KAFKA_MARKS_INFO]: this.notes.marks.text,
      [KAFKA_REFUSED_INFO]: this.notes.refusedTopics.join(' '),
    }
  }
}
