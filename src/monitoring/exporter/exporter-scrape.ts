import type { EventLoopStats } from '../../base/process-usage.ts'
import { runtimeInfo } from '../../broker/admin/runtime-info.ts'
import type { Broker } from '../../broker/broker.ts'
import { Scrape } from '../broker-metrics.ts'

/** The state of one scrape of the metrics that are compatible with rocketmq-exporter. */
export class ExporterScrape extends Scrape {
  readonly loop: EventLoopStats
  /** The labels `cluster` and `broker`. */
  readonly names: { readonly cluster: string; readonly broker: string }
  /** The label `brokerIP`, which includes the port. */
  readonly address: string
  #runtime: ReadonlyMap<string, string> | undefined

  constructor(broker: Broker, loop: EventLoopStats) {
    super(broker)
    const { advertised, brokerClusterName, brokerName } = broker.settings
    this.loop = loop
    this.names = { cluster: brokerClusterName, broker: brokerName }
    this.address = `${advertised.host}:${advertised.port}`
  }

  /** Returns a value of GET_BROKER_RUNTIME_INFO, which is also rocketmq-exporter's source. */
  runtime(key: string): string {
    this.#runtime ??= runtimeInfo(this.broker)
    return this.#runtime.get(key) ?? ''
  }
}
