import { forEachInSteps } from '../../base/steps.ts'
import type { TrendSubject } from '../../broker/admin/reports/trends.ts'
import { RANGE_SECONDS, type Trend, type TrendRange, type TrendStep } from '../../protocol/body/trends.ts'
import { downsample, KEPT_SECONDS, type ResolutionLevel, stepEndOf, stepOf } from './resolution.ts'
import { INITIAL_POINT, type Point, Series, UNKNOWN_BYTES } from './series.ts'

/** The heap overhead of one series in V8, without its key and points (measured by bench/history.ts). */
const SERIES_OVERHEAD_BYTES = 400

/** Workload limits (topics and queues read per sample) for resolution levels 0 and 1. More raises the level. */
const WORKLOAD_MAX_BY_LEVEL = [10_000, 200_000] as const

/**
 * The key of the series that describes the samples: `inCount` is the elapsed ms, `outCount` the ms as leader, `lag` the
 * used disk space and `bytes` the disk size.
 */
const SAMPLES_SERIES_KEY = ''

/** The values of a broker, topic, group or queue in one sample. The counts are those since the previous sample. */
export interface SampleValues {
  readonly inCount: number
  readonly outCount: number
  readonly lag: number
  /** The stored size. Undefined if this sample did not measure it. */
  readonly bytes: number | undefined
}

export interface SampleFacts {
  readonly spanMs: number
  readonly isLeading: boolean
  /** Whether the sample covers all queues. Only a leader knows them, and only after it has loaded them. */
  readonly hasQueues: boolean
  readonly diskUsedBytes: number
  readonly diskBytes: number
  /** The number of topics and queues that the sample read. */
  readonly work: number
}

/** The state of a `TrendStore` besides its series. Times are seconds since 1970. */
export interface TrendStoreState {
  level: ResolutionLevel
  /** The last time at which a finer resolution level would have been too expensive. */
  neededAt: number
  /** The time of the last complete sample. */
  sampledAt: number
}

export function keyOf(subject: TrendSubject): string {
  if (subject.kind === 'broker') return 'b'
  if (subject.kind === 'queue') return `q${subject.vhost.length} ${subject.vhost}${subject.name}`
  return `${subject.kind === 'topic' ? 't' : 'g'}${subject.name}`
}

/** Holds a broker's time series within a memory budget. A series gets a point only if a value has changed. */
export class TrendStore {
  readonly state: TrendStoreState = { level: 0, neededAt: 0, sampledAt: 0 }
  readonly #bytesMax: number
  readonly #series = new Map<string, Series>()
  #sizeBytes = 0
  #sampleNumber = 0
  #sampleTime = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  get sizeBytes(): number {
    return this.#sizeBytes
  }

  get sampleSeconds(): number {
    return stepOf('15m', this.state.level)
  }

  get all(): ReadonlyMap<string, Series> {
    return this.#series
  }

  /** Whether the memory budget is used up, so that no new series are added. */
  get isFull(): boolean {
    return this.#sizeBytes >= this.#bytesMax
  }

  /** Adds a series that was loaded from the history file. */
  restore(key: string, series: Series): void {
    if (this.#series.has(key) || (this.isFull && !isPermanentSeries(key))) return
    this.#series.set(key, series)
    this.#sizeBytes += memoryBytesOf(key, series)
    // Derive the last sample time from the series, because the file's state block may be damaged.
    this.state.sampledAt = Math.max(this.state.sampledAt, series.at)
  }

  /**
   * Begins a sample of all series. Yields after each series.
   * @param at seconds since 1970. Existing points from then on are dropped, as the clock was set back
   */
  *begin(at: number): Generator<void> {
    const isSetBack = at <= Math.max(this.#sampleTime, this.state.sampledAt)
    this.#sampleTime = at
    this.#sampleNumber++
    if (!isSetBack) return
    this.state.sampledAt = at - 1
    this.state.neededAt = Math.min(this.state.neededAt, at)
    for (const series of this.#series.values())
      yield this.#replace(
        series,
        series.points().filter((point) => point.at < at),
      )
  }

  /**
   * Adds a subject's values to the current sample.
   * @returns whether the series was rewritten, which takes some time
   */
  addValues(key: string, { bytes: measured, inCount, lag, outCount }: SampleValues): boolean {
    let series = this.#series.get(key)
    if (series) series.seenIn = this.#sampleNumber
    const before = series ?? INITIAL_POINT
    const bytes = measured ?? before.bytes
    if (inCount === 0 && outCount === 0 && lag === before.lag && bytes === before.bytes) return false
    if (!series) {
      if ((this.isFull && !isPermanentSeries(key)) || (inCount + outCount + lag === 0 && bytes <= 0))
        return false
      series = new Series()
      series.seenIn = this.#sampleNumber
      this.#series.set(key, series)
      this.#sizeBytes += memoryBytesOf(key, series)
    }
    const { isFull } = series
    if (isFull) this.#downsample(series)
    // Include the previous lag in the maximum if it stayed unchanged, because then it has no newer point of its own.
    const lagMax = series.at < this.state.sampledAt ? Math.max(lag, series.lag) : lag
    series.add({ at: this.#sampleTime, inCount, outCount, lag, lagMax, bytes })
    return isFull
  }

  /** Ends a sample: drops the series of deleted subjects, and enforces the memory budget. Yields between series. */
  *finish({ diskBytes, diskUsedBytes, hasQueues, isLeading, spanMs, work }: SampleFacts): Generator<void> {
    const ms = Math.max(Math.round(spanMs), 1)
    this.addValues(SAMPLES_SERIES_KEY, {
      inCount: ms,
      outCount: isLeading ? ms : 0,
      lag: diskUsedBytes,
      bytes: diskBytes,
    })
    this.state.sampledAt = this.#sampleTime
    yield* forEachInSteps(this.#series, ([key, series]) => this.#dropIfDeleted(key, series, hasQueues))
    if (this.#adjustLevel(work)) for (const series of this.#series.values()) yield this.#downsample(series)
    if (this.state.level === 2 && this.#sizeBytes > this.#bytesMax * 1.05) this.#dropNewest()
  }

  read(subject: TrendSubject, range: TrendRange, now: number): Trend {
    const stepSeconds = stepOf(range, this.state.level)
    const from = stepEndOf(Math.max(now, this.state.sampledAt) - RANGE_SECONDS[range], stepSeconds)
    const series = this.#series.get(keyOf(subject))
    if (!series && this.isFull) return { stepSeconds, steps: [], isLeftOut: true }
    const samples = (this.#series.get(SAMPLES_SERIES_KEY)?.points() ?? []).filter(({ at }) => at > from)
    const points = (series?.points() ?? []).filter(({ at }) => at <= this.state.sampledAt)
    const steps = stepsOf({ samples, points, from, stepSeconds })
    const shown = (step: TrendStep): TrendStep =>
      subject.kind === 'broker' ? step : { ...step, diskUsedBytes: undefined, diskBytes: undefined }
    const known = subject.kind === 'queue' ? steps.filter(({ ledMs }) => ledMs > 0) : steps
    return { stepSeconds, steps: known.map(shown), isLeftOut: false }
  }

  /**
   * Adjusts the resolution level, and returns whether it became coarser. It becomes finer only after the coarse points
   * have expired, because shorter steps cannot show them.
   */
  #adjustLevel(work: number): boolean {
    const { state } = this
    const byWork = WORKLOAD_MAX_BY_LEVEL.filter((max) => work > max).length
    if (state.level < 2 && (byWork > state.level || this.#sizeBytes > this.#bytesMax * 0.9)) {
      state.level = state.level === 0 ? 1 : 2
      state.neededAt = this.#sampleTime
      return true
    }
    if (byWork >= state.level || this.#sizeBytes > this.#bytesMax / 4) state.neededAt = this.#sampleTime
    else if (this.#sampleTime - state.neededAt > KEPT_SECONDS) {
      state.level = state.level === 2 ? 1 : 0
      state.neededAt = this.#sampleTime
    }
    return false
  }

  #dropIfDeleted(key: string, series: Series, hasQueues: boolean): void {
    const isGone =
      hasQueues || !key.startsWith('q') ? series.seenIn !== this.#sampleNumber : this.#isOld(series)
    if (isGone && !isPermanentSeries(key)) this.#drop(key, series)
  }

  /** Drops the newest series while memory exceeds 102 % of the budget. The store stays full, so none is re-added. */
  #dropNewest(): void {
    for (const [key, series] of [...this.#series].reverse())
      if (this.#sizeBytes > this.#bytesMax * 1.02 && !isPermanentSeries(key)) this.#drop(key, series)
  }

  #isOld(series: Series): boolean {
    return series.at < this.#sampleTime - KEPT_SECONDS
  }

  #downsample(series: Series): void {
    this.#replace(series, downsample(series.points(), this.#sampleTime, this.state.level))
  }

  #replace(series: Series, points: readonly Point[]): void {
    this.#sizeBytes -= series.capacityBytes
    series.replace(points)
    this.#sizeBytes += series.capacityBytes
  }

  #drop(key: string, series: Series): void {
    this.#series.delete(key)
    this.#sizeBytes -= memoryBytesOf(key, series)
  }
}

function isPermanentSeries(key: string): boolean {
  return key === SAMPLES_SERIES_KEY || key === 'b'
}

function memoryBytesOf(key: string, series: Series): number {
  return SERIES_OVERHEAD_BYTES + key.length + series.capacityBytes
}

interface StepsInput {
  readonly samples: readonly Point[]
  readonly points: readonly Point[]
  readonly from: number
  readonly stepSeconds: number
}

function stepsOf({ from, points, samples, stepSeconds }: StepsInput): TrendStep[] {
  const steps: TrendStep[] = []
  let [next, state, ledMs] = [0, INITIAL_POINT, 0]
  for (const [index, sample] of samples.entries()) {
    const end = stepEndOf(sample.at, stepSeconds)
    ledMs += sample.outCount
    if ((samples[index + 1]?.at ?? Number.POSITIVE_INFINITY) <= end) continue
    let [inCount, outCount, lagMax] = [0, 0, 0]
    for (let point = points[next]; point && point.at <= end; point = points[++next]) {
      state = point
      if (point.at <= Math.max(end - stepSeconds, from)) continue
      inCount += point.inCount
      outCount += point.outCount
      lagMax = Math.max(lagMax, point.lagMax)
    }
    const { bytes, lag } = state
    steps.push({
      ...{ end, sampled: sample.at, ledMs, inCount, outCount, lag, lagMax: Math.max(lagMax, lag) },
      bytes: bytes === UNKNOWN_BYTES ? undefined : bytes,
      diskUsedBytes: sample.lag,
      diskBytes: sample.bytes,
    })
    ledMs = 0
  }
  return steps
}
