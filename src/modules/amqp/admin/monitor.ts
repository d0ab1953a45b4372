import type { AlertFeature } from '../../../alerts/reading.ts'
import { boundTo } from '../../../base/metric.ts'
import { Destinations } from '../../../broker/admin/reports/destinations.ts'
import type { FeatureFactory } from '../../../broker/broker.ts'
import type { MetricsFeature } from '../../../monitoring/metrics-feature.ts'
import { queueCensus } from '../model/queue-census.ts'
import type { QueueReport } from '../model/types/vhost-reports.ts'
import { vhostDestinations } from '../model/vhost-destinations.ts'
import { queueMetrics } from './queue-metrics.ts'
import { queueReadings } from './queue-readings.ts'

/** The metrics, history and alerts of the queues in virtual hosts. */
export const amqpMonitor: FeatureFactory<MetricsFeature & AlertFeature> = {
  name: 'amqp-monitor',
  create(broker) {
    Destinations.of(broker).add(vhostDestinations(broker))
    /** Returns the queue report of the latest scrape. The RabbitMQ-compatible metrics reuse it. */
    let lastCensus = (): Promise<QueueReport> => queueCensus(broker)
    return {
      metrics() {
        let queues: Promise<QueueReport> | undefined
        const scrape = {
          broker,
          get queues(): Promise<QueueReport> {
            queues ??= queueCensus(broker)
            return queues
          },
        }
        lastCensus = () => scrape.queues
        return boundTo(queueMetrics, scrape)
      },
      async rabbitmqMetrics(server) {
        const { metricsOfRabbitmq } = await import('./rabbitmq-metrics-code.ts')
        return metricsOfRabbitmq(broker, { ...server, queues: await lastCensus() })
      },
      alertReadings: ({ alertBacklogMessages }) => queueReadings(broker, alertBacklogMessages),
    }
  },
}
