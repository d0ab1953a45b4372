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

/** Series are cheap, so the time of the turn usually ends a slice before this number. */
export const SERIES_PER_SLICE = 2048

/** The parts of a process that have metrics. */
export interface MetricsSource {
  readonly clock: Clock
  readonly usage: ProcessUsage
  /** Undefined in a process without a broker. */
  readonly broker: Broker | undefined
  /** Number of lines that the output of the log did not take. */
  lostLogLines(): number
  /** The memory of the connections of broker and NameServer. */
  readonly memory?: MemoryBudget
  /** The setting metricsLabel. */
  readonly labels?: Sample['labels']
  /** Returns the setting amqpVersion. Undefined without metricsForRabbitmq. */
  readonly rabbitmqVersion?: (() => string) | undefined
}

/** One reading of the metrics of the process. */
export function metricsOfProcess(source: MetricsSource): Metric<undefined>[] {
  return boundTo(processMetrics, {
    ...source.usage.loop(),
    usage: source.usage,
    lostLogLines: source.lostLogLines(),
    memory: source.memory,
  })
}

/** One reading of the metrics of a broker. */
export function metricsOfBroker(broker: Broker): Metric<undefined>[] {
  const ofFeatures = featuresOf(broker).flatMap((feature) => feature.metrics?.() ?? [])
  return [...boundTo(brokerMetrics, new Scrape(broker)), ...ofFeatures, ...broker.gatewayMetrics]
}

function featuresOf(broker: Broker | undefined): readonly MetricsFeature[] {
  return broker?.features ?? []
}

/** The labels of all series with RocketMQ 5's names. */
export function sharedLabelsOf({ broker, labels }: MetricsSource): Sample['labels'] {
  if (!broker) return {}
  const { brokerClusterName, brokerName } = broker.settings
  return { cluster: brokerClusterName, node_type: 'broker', node_id: brokerName, ...labels }
}

/** Creates the page that Prometheus reads, part by part as the caller takes them. */
export async function* metricsParts(source: MetricsSource): AsyncGenerator<string> {
  const { broker, labels = {}, rabbitmqVersion, usage } = source
  const text = textFor(source, sharedLabelsOf(source))
  yield* text.add([...metricsOfProcess(source), ...(broker ? metricsOfBroker(broker) : [])], undefined)
  yield text.takeRest()
  const feature = featuresOf(broker).find((each) => each.rabbitmqMetrics)
  const metrics = rabbitmqVersion && (await feature?.rabbitmqMetrics?.({ usage, version: rabbitmqVersion() }))
  if (!metrics) return
  const own = new Set(metrics.flatMap((metric) => metric.labels))
  const more = textFor(source, Object.fromEntries(Object.entries(labels).filter(([name]) => !own.has(name))))
  yield* more.add(metrics, undefined)
  yield more.takeRest()
}

/** Like `metricsParts`, with the names of rocketmq-exporter. */
export async function* exporterParts(source: MetricsSource): AsyncGenerator<string> {
  const { broker, labels = {}, usage } = source
  if (!broker) return
  const { metricsOfExporter } = await import('./exporter/exporter-code.ts')
  const text = textFor(source, labels)
  yield* text.add(metricsOfExporter(broker, usage.loop()), undefined)
  yield text.takeRest()
}

function textFor({ clock }: MetricsSource, labels: Sample['labels']): MetricsText {
  return new MetricsText(new WorkSlices(clock, SERIES_PER_SLICE), labels)
}
