import { type HrTime, ValueType } from '@opentelemetry/api'
import {
  AggregationTemporality,
  type DataPoint,
  DataPointType,
  type GaugeMetricData,
  type MetricData,
  type MetricDescriptor,
  type SumMetricData,
} from '@opentelemetry/sdk-metrics'
import type { Clock } from '../../base/host.ts'
import { type Metric, type Sample, seriesOf } from '../../base/metric.ts'
import { WorkSlices } from '../../base/work-slices.ts'
import type { Broker } from '../../broker/broker.ts'
import {
  type MetricsSource,
  metricsOfBroker,
  metricsOfProcess,
  SERIES_PER_SLICE,
  sharedLabelsOf,
} from '../metrics-page.ts'
import { attributesOf, descriptorOf } from './instruments.ts'

/** The data points per request. Kept small, because a request is encoded without yielding to the event loop. */
export const POINTS_PER_REQUEST = 500

/** The value of a counter at a time. */
interface CounterValue {
  readonly value: number
  readonly atMs: number
}

/** The export state of a process's or a broker's counters, which all start from zero at the same time. */
class Counters {
  readonly start: CounterValue
  /** The last counter values that the collector accepted, by metric and labels. Deltas are based on them. */
  readonly accepted = new Map<string, CounterValue>()

  constructor(startMs: number) {
    this.start = { value: 0, atMs: startMs }
  }
}

/** Converts the metrics of `/metrics` to OpenTelemetry's data model, in time slices. */
export class OtlpReader {
  readonly #source: MetricsSource
  readonly #clock: Clock
  readonly #isDelta: boolean
  readonly #processCounters: Counters
  /** The counter state per broker object, because a role change replaces the broker and restarts its counters. */
  readonly #brokerCounters = new WeakMap<Broker, Counters>()

  constructor(source: MetricsSource, isDelta: boolean) {
    const { clock, usage } = source
    this.#source = source
    this.#clock = clock
    this.#isDelta = isDelta
    this.#processCounters = new Counters(clock.nowMs() - usage.uptimeMs())
  }

  /**
   * Yields the metrics one request at a time. A request counts as delivered when the caller asks for the next, so a
   * failed request's values go into the next delta.
   */
  async *read(broker: Broker): AsyncGenerator<MetricData[]> {
    const ofBroker = this.#brokerCounters.get(broker) ?? new Counters(broker.lifecycle.startedMs)
    this.#brokerCounters.set(broker, ofBroker)
    const shared = { ...sharedLabelsOf(this.#source), ...(this.#isDelta && { aggregation: 'delta' }) }
    yield* this.#read(metricsOfProcess(this.#source), this.#processCounters, shared)
    yield* this.#read(metricsOfBroker(broker), ofBroker, shared)
  }

  async *#read(
    metrics: readonly Metric<undefined>[],
    counters: Counters,
    shared: Sample['labels'],
  ): AsyncGenerator<MetricData[]> {
    const slices = new WorkSlices(this.#clock, SERIES_PER_SLICE)
    const reading = new RequestBatcher(counters, this.#isDelta, shared)
    for (const metric of metrics) {
      const descriptor = descriptorOf(metric)
      for (const sample of await seriesOf(metric, undefined)) {
        if (slices.isDue()) await slices.pause()
        if (sample) reading.add(metric, descriptor, sample, this.#clock.nowMs())
        if (reading.isFull) yield* reading.flushRequest()
      }
    }
    yield* reading.flushRequest()
    reading.forgetMissing()
  }
}

/** Collects the series of one export into requests. */
class RequestBatcher {
  readonly #counters: Counters
  readonly #isDelta: boolean
  readonly #sharedLabels: Sample['labels']
  /** Keys of the previous export's counters that this export has not seen yet. */
  readonly #unseenCounters: Set<string>
  readonly #counts = new Map<string, CounterValue>()
  #metrics: (SumMetricData | GaugeMetricData)[] = []
  #pointCount = 0

  constructor(counters: Counters, isDelta: boolean, shared: Sample['labels']) {
    this.#counters = counters
    this.#isDelta = isDelta
    this.#sharedLabels = shared
    this.#unseenCounters = new Set(counters.accepted.keys())
  }

  get isFull(): boolean {
    return this.#pointCount === POINTS_PER_REQUEST
  }

  add(
    { kind }: Metric<undefined>,
    descriptor: MetricDescriptor,
    { labels, value }: Sample,
    atMs: number,
  ): void {
    const now = { value: descriptor.valueType === ValueType.INT ? Math.round(value) : value, atMs }
    let since = this.#counters.start
    if (this.#isDelta && kind === 'counter') {
      const key = [descriptor.name, ...Object.values(labels)].join('\n')
      since = deltaBaseOf(this.#counters, key, now)
      this.#unseenCounters.delete(key)
      this.#counts.set(key, now)
    }
    this.#pointsOf(descriptor, kind).push(pointOf(since, now, attributesOf(labels, this.#sharedLabels)))
    this.#pointCount++
  }

  /** Yields the pending request, if it has series. Its values count as delivered when the generator resumes. */
  *flushRequest(): Generator<MetricData[]> {
    if (this.#pointCount > 0) yield this.#metrics
    for (const [key, count] of this.#counts) this.#counters.accepted.set(key, count)
    this.#counts.clear()
    this.#metrics = []
    this.#pointCount = 0
  }

  /** Frees the counters of deleted topics and groups. */
  forgetMissing(): void {
    for (const key of this.#unseenCounters) this.#counters.accepted.delete(key)
  }

  #pointsOf(descriptor: MetricDescriptor, kind: Metric<undefined>['kind']): DataPoint<number>[] {
    const last = this.#metrics.at(-1)
    if (last?.descriptor === descriptor) return last.dataPoints
    const aggregationTemporality = this.#isDelta
      ? AggregationTemporality.DELTA
      : AggregationTemporality.CUMULATIVE
    const dataPoints: DataPoint<number>[] = []
    const data = { descriptor, aggregationTemporality, dataPoints }
    this.#metrics.push(
      kind === 'counter'
        ? { ...data, dataPointType: DataPointType.SUM, isMonotonic: true }
        : { ...data, dataPointType: DataPointType.GAUGE },
    )
    return dataPoints
  }
}

/** Returns the value that a counter's delta is based on; 0 if the counter fell, as after a topic was recreated. */
function deltaBaseOf({ accepted, start }: Counters, key: string, now: CounterValue): CounterValue {
  const last = accepted.get(key) ?? start
  return last.value <= now.value ? last : { value: 0, atMs: last.atMs }
}

function pointOf(
  since: CounterValue,
  now: CounterValue,
  attributes: DataPoint<number>['attributes'],
): DataPoint<number> {
  return { startTime: hrTimeOf(since), endTime: hrTimeOf(now), attributes, value: now.value - since.value }
}

function hrTimeOf({ atMs }: CounterValue): HrTime {
  return [Math.floor(atMs / 1000), Math.floor(atMs % 1000) * 1_000_000]
}
