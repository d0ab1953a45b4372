import type { Metric } from '../base/metric.ts'
import type { ProcessUsage } from '../base/process-usage.ts'
import type { BrokerFeature } from '../broker/tables/lifecycle/broker-feature.ts'

/** A broker feature that contributes values to `/metrics`. */
export interface MetricsFeature extends BrokerFeature {
  /** Returns the feature's metrics. Called for each scrape, so the metrics can share one snapshot. */
  metrics?(): readonly Metric<undefined>[]
  /** Returns metrics under RabbitMQ's names. Called after `metrics`, if `metricsForRabbitmq` is set. */
  rabbitmqMetrics?(server: {
    readonly usage: ProcessUsage
    readonly version: string
  }): Promise<readonly Metric<undefined>[]>
}
