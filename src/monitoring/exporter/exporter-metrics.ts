import { boundTo, type Metric } from '../../base/metric.ts'
import type { EventLoopStats } from '../../base/process-usage.ts'
import type { Broker } from '../../broker/broker.ts'
import { clientMetrics } from './client-metrics.ts'
import { ExporterScrape } from './exporter-scrape.ts'
import { offsetMetrics } from './offset-metrics.ts'
import { rateMetrics } from './rate-metrics.ts'
import { runtimeMetrics } from './runtime-metrics.ts'

/** Names, labels and units are those of rocketmq-exporter (RMQMetricsCollector), which has only gauges. */
export const exporterMetrics: readonly Metric<ExporterScrape>[] = [
  ...rateMetrics,
  ...offsetMetrics,
  ...clientMetrics,
  ...runtimeMetrics,
]

/** Returns one scrape in rocketmq-exporter's format. Only masters report series, so that sums count messages once. */
export function metricsOfExporter(broker: Broker, loop: EventLoopStats): Metric<undefined>[] {
  const scrape = new ExporterScrape(broker, loop)
  return scrape.isMaster ? boundTo(exporterMetrics, scrape) : []
}
