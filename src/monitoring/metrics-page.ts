import type { Clock } from '../base/host.ts'
import { boundTo, type Metric, type Sample } from '../base/metric.ts'
import type { ProcessUsage } from '../base/process-usage.ts'
import { WorkSlices } from '../base/work-slices.ts'
import type { Broker } from '../broker/broker.ts'
import type { MemoryBudget } from '../transport/memory-budget.ts'
import { brokerMetrics, Scrape } from './broker-metrics.ts'
import type { MetricsFeature } from './metrics-feature.ts'
import { MetricsText } from './metrics-text.ts'
import { processMetrics } from './process-metrics.ts'

export const METRICS_CONTENT_TYPE = 'text/plain; version=0.0.4; charset=utf-8'

/** The most series per time slice. Series are cheap, so the time limit usually ends a slice first. */
export const SERIES_PER_SLICE = 2048

/** The parts of a process that have metrics. */
export interface MetricsSource {
  readonly clock: Clock
  readonly usage: ProcessUsage
  /** Undefined in a process without a broker. */
  readonly broker: Broker | undefined
  /** The number of log lines that were dropped because the log's output did not accept them. */
  lostLogLines(): number
  /** The memory budget for the connections of the broker and the NameServer. */
  readonly memory?: MemoryBudget
  /** Extra labels for all series, from the setting `metricsLabel`. */
  readonly labels?: Sample['labels']
  /** Returns the setting amqpVersion. Undefined without metricsForRabbitmq. */
  readonly rabbitmqVersion?: (() => string) | undefined
}

/** Returns the process metrics for one scrape. */
export function metricsOfProcess(source: MetricsSource): Metric<undefined>[] {
  return boundTo(processMetrics, {
    ...source.usage.loop(),
    usage: source.usage,
    lostLogLines: source.lostLogLines(),
    memory: source.memory,
  })
}

/** Returns a broker's metrics for one scrape. */
export function metricsOfBroker(broker: Broker): Metric<undefined>[] {
  const ofFeatures = featuresOf(broker).flatMap((feature) => feature.metrics?.() ?? [])
  return [...boundTo(brokerMetrics, new Scrape(broker)), ...ofFeatures, ...broker.gatewayMetrics]
}

function featuresOf(broker: Broker | undefined): readonly MetricsFeature[] {
  return broker?.features ?? []
}

/** Returns the labels that are added to every series, as in RocketMQ 5. */
export function sharedLabelsOf({ broker, labels }: MetricsSource): Sample['labels'] {
  if (!broker) return {}
  const { brokerClusterName, brokerName } = broker.settings
  return { cluster: brokerClusterName, node_type: 'broker', node_id: brokerName, ...labels }
}

/** Generates the Prometheus page in chunks, each when the caller asks for it. */
export async function* metricsChunks(source: MetricsSource): AsyncGenerator<string> {
  const { broker, labels = {}, rabbitmqVersion, usage } = source
  const text = createMetricsText(source, sharedLabelsOf(source))
  yield* text.add([...metricsOfProcess(source), ...(broker ? metricsOfBroker(broker) : [])], undefined)
  yield text.takeRest()
  const feature = featuresOf(broker).find((each) => each.rabbitmqMetrics)
  const metrics = rabbitmqVersion && (await feature?.rabbitmqMetrics?.({ usage, version: rabbitmqVersion() }))
  if (!metrics) return
  const own = new Set(metrics.flatMap((metric) => metric.labels))
  const more = createMetricsText(
    source,
    Object.fromEntries(Object.entries(labels).filter(([name]) => !own.has(name))),
  )
  yield* more.add(metrics, undefined)
  yield more.takeRest()
}

/** Like `metricsChunks`, but with rocketmq-exporter's metric names. */
export async function* exporterChunks(source: MetricsSource): AsyncGenerator<string> {
  const { broker, labels = {}, usage } = source
  if (!broker) return
  const { metricsOfExporter } = await import('./exporter/exporter-code.ts')
  const text = createMetricsText(source, labels)
  yield* text.add(metricsOfExporter(broker, usage.loop()), undefined)
  yield text.takeRest()
}

function createMetricsText({ clock }: MetricsSource, labels: Sample['labels']): MetricsText {
  return new MetricsText(new WorkSlices(clock, SERIES_PER_SLICE), labels)
}
