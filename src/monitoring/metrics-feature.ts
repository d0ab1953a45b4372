import type { Metric } from '../base/metric.ts'
import type { ProcessUsage } from '../base/process-usage.ts'
import type { Queue } from '../broker/queues/model/queue.ts'
import type { QueueStatus } from '../broker/queues/model/queue-counts.ts'
import type { BrokerFeature } from '../broker/tables/lifecycle/broker-feature.ts'

/** A broker feature that contributes values to `/metrics` and to the metrics history. */
export interface MetricsFeature extends BrokerFeature {
  /** Returns the feature's metrics. Called for each scrape, so the metrics can share one snapshot. */
  metrics?(): readonly Metric<undefined>[]
  /** Returns metrics under RabbitMQ's names. Called after `metrics`, if `metricsForRabbitmq` is set. */
  rabbitmqMetrics?(server: {
    readonly usage: ProcessUsage
    readonly version: string
  }): Promise<readonly Metric<undefined>[]>
  /** Returns the status of a queue that the feature stores outside the queue engine, such as a stream. */
  externalStatusOf?(queue: Queue): QueueStatus | undefined
}
