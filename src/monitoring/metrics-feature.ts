import type { Metric } from '../base/metric.ts'
import type { ProcessUsage } from '../base/process-usage.ts'
import type { Queue } from '../broker/queues/model/queue.ts'
import type { QueueStatus } from '../broker/queues/model/queue-counts.ts'
import type { BrokerFeature } from '../broker/tables/lifecycle/broker-feature.ts'

/** A feature of a broker with figures for /metrics and for the history. */
export interface MetricsFeature extends BrokerFeature {
  /** Called for each scrape. The metrics that it returns can share one reading. */
  metrics?(): readonly Metric<undefined>[]
  /** Returns the series under RabbitMQ's names. Called after `metrics`, if the operator wants them. */
  rabbitmqMetrics?(server: {
    readonly usage: ProcessUsage
    readonly version: string
  }): Promise<readonly Metric<undefined>[]>
  /** Returns the figures of a queue that it keeps outside of the queue engine, such as a stream. */
  externalStatusOf?(queue: Queue): QueueStatus | undefined
}
