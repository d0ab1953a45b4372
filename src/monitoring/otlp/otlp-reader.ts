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

/** A request is encoded at once, so it must be small. */
export const POINTS_PER_REQUEST = 500

/** The value of a counter at a time. */
interface Count {
  readonly value: number
  readonly atMs: number
}

/** The counters of a process or a broker. They begin at zero together. */
class Counters {
  readonly start: Count
  /** For deltas: what the collector has accepted, by metric and labels. */
  readonly accepted = new Map<string, Count>()

  constructor(startMs: number) {
    this.start = { value: 0, atMs: startMs }
  }
}

/** Reads the metrics of `/metrics` in OpenTelemetry's model, in slices. */
export class OtlpReader {
  readonly #source: MetricsSource
  readonly #clock: Clock
  readonly #isDelta: boolean
  readonly #ofProcess: Counters
  /** A broker that changes its role is replaced, and counts from zero. */
  readonly #ofBrokers = new WeakMap<Broker, Counters>()

  constructor(source: MetricsSource, isDelta: boolean) {
    const { clock, usage } = source
    this.#source = source
    this.#clock = clock
    this.#isDelta = isDelta
    this.#ofProcess = new Counters(clock.nowMs() - usage.uptimeMs())
  }

  /**
   * Returns the metrics of one request after the other. They count as delivered when the caller takes the
   * next. So the next delta includes what a failed request had.
   */
  async *read(broker: Broker): AsyncGenerator<MetricData[]> {
    const ofBroker = this.#ofBrokers.get(broker) ?? new Counters(broker.lifecycle.startedMs)
    this.#ofBrokers.set(broker, ofBroker)
    const shared = { ...sharedLabelsOf(this.#source), ...(this.#isDelta && { aggregation: 'delta' }) }
    yield* this.#read(metricsOfProcess(this.#source), this.#ofProcess, shared)
    yield* this.#read(metricsOfBroker(broker), ofBroker, shared)
  }

  async *#read(
    metrics: readonly Metric<undefined>[],
    counters: Counters,
    shared: Sample['labels'],
  ): AsyncGenerator<MetricData[]> {
    const slices = new WorkSlices(this.#clock, SERIES_PER_SLICE)
    const reading = new Reading(counters, this.#isDelta, shared)
    for (const metric of metrics) {
      const descriptor = descriptorOf(metric)
      for (const sample of await seriesOf(metric, undefined)) {
        if (slices.isDue()) await slices.pause()
        if (sample) reading.add(metric, descriptor, sample, this.#clock.nowMs())
        if (reading.isFull) yield* reading.take()
      }
    }
    yield* reading.take()
    reading.forgetMissing()
  }
}

/** Collects the series of one export, request by request. */
class Reading {
  readonly #counters: Counters
  readonly #isDelta: boolean
  readonly #shared: Sample['labels']
  /** Counters of the last export that this one has not had yet. */
  readonly #missing: Set<string>
  readonly #counts = new Map<string, Count>()
  #metrics: (SumMetricData | GaugeMetricData)[] = []
  #pointCount = 0

  constructor(counters: Counters, isDelta: boolean, shared: Sample['labels']) {
    this.#counters = counters
    this.#isDelta = isDelta
    this.#shared = shared
    this.#missing = new Set(counters.accepted.keys())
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
      since = lastOf(this.#counters, key, now)
      this.#missing.delete(key)
      this.#counts.set(key, now)
    }
    this.#pointsOf(descriptor, kind).push(pointOf(since, now, attributesOf(labels, this.#shared)))
    this.#pointCount++
  }

  /** Returns the request, if it has series. They are accepted when the generator continues. */
  *take(): Generator<MetricData[]> {
    if (this.#pointCount > 0) yield this.#metrics
    for (const [key, count] of this.#counts) this.#counters.accepted.set(key, count)
    this.#counts.clear()
    this.#metrics = []
    this.#pointCount = 0
  }

  /** Frees the counters of deleted topics and groups. */
  forgetMissing(): void {
    for (const key of this.#missing) this.#counters.accepted.delete(key)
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

/** A smaller value means that the topic or group was deleted and created again. */
function lastOf({ accepted, start }: Counters, key: string, now: Count): Count {
  const last = accepted.get(key) ?? start
  return last.value <= now.value ? last : { value: 0, atMs: last.atMs }
}

function pointOf(since: Count, now: Count, attributes: DataPoint<number>['attributes']): DataPoint<number> {
  return { startTime: hrTimeOf(since), endTime: hrTimeOf(now), attributes, value: now.value - since.value }
}

function hrTimeOf({ atMs }: Count): HrTime {
  return [Math.floor(atMs / 1000), Math.floor(atMs % 1000) * 1_000_000]
}
