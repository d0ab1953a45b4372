import { forEachInSteps } from '../../base/steps.ts'
import type { TrendSubject } from '../../broker/admin/reports/trends.ts'
import { RANGE_SECONDS, type Trend, type TrendRange, type TrendStep } from '../../protocol/body/trends.ts'
import { endOf, KEPT_SECONDS, type Level, stepOf, thinned } from './resolution.ts'
import { ORIGIN, type Point, Series, UNKNOWN_BYTES } from './series.ts'

/** The objects of a series in V8, without its key and points (measured: bench/history.ts). */
const SERIES_BYTES = 400

/** The work of a sample, in topics and queues, up to which the levels 0 and 1 suffice. */
const WORK_MAX = [10_000, 200_000] as const

/** The series of the samples themselves: ms as `inCount`, ms as the leader as `outCount`, the disk as `lag` of `bytes`. */
const SAMPLES = ''

/** A subject at one sample. The counts are those since the previous one. */
export interface Figures {
  readonly inCount: number
  readonly outCount: number
  readonly lag: number
  /** Undefined if it was not measured this time. */
  readonly bytes: number | undefined
}

export interface SampleFacts {
  readonly spanMs: number
  readonly isLeading: boolean
  /** Whether all queues were noted. Only a leader knows them, and only after it has loaded them. */
  readonly hasQueues: boolean
  readonly diskUsedBytes: number
  readonly diskBytes: number
  /** The number of topics and queues that were read. */
  readonly work: number
}

/** What a book has besides its series. Times are seconds since 1970. */
export interface BookState {
  level: Level
  /** When a lower level was last too expensive. */
  neededAt: number
  /** Of the last complete sample. */
  sampledAt: number
}

export function keyOf(subject: TrendSubject): string {
  if (subject.kind === 'broker') return 'b'
  if (subject.kind === 'queue') return `q${subject.vhost.length} ${subject.vhost}${subject.name}`
  return `${subject.kind === 'topic' ? 't' : 'g'}${subject.name}`
}

/** The series of a broker, within a memory budget. A series gets a point only if something has changed. */
export class TrendBook {
  readonly state: BookState = { level: 0, neededAt: 0, sampledAt: 0 }
  readonly #bytesMax: number
  readonly #series = new Map<string, Series>()
  #sizeBytes = 0
  #sampleNumber = 0
  #at = 0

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

  /** Whether subjects without a series get none. */
  get isFull(): boolean {
    return this.#sizeBytes >= this.#bytesMax
  }

  /** Adds a series from the file. */
  restore(key: string, series: Series): void {
    if (this.#series.has(key) || (this.isFull && !isOwn(key))) return
    this.#series.set(key, series)
    this.#sizeBytes += costOf(key, series)
    // the block with the state may be damaged
    this.state.sampledAt = Math.max(this.state.sampledAt, series.at)
  }

  /**
   * Begins a sample, which `note` and `finish` continue. Each step handles one series.
   * @param at seconds since 1970. Points from then on are dropped: the clock was set back
   */
  *begin(at: number): Generator<void> {
    const isSetBack = at <= Math.max(this.#at, this.state.sampledAt)
    this.#at = at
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

  /** @returns whether it has rewritten the series, which takes some time */
  note(key: string, { bytes: measured, inCount, lag, outCount }: Figures): boolean {
    let series = this.#series.get(key)
    if (series) series.seenIn = this.#sampleNumber
    const before = series ?? ORIGIN
    const bytes = measured ?? before.bytes
    if (inCount === 0 && outCount === 0 && lag === before.lag && bytes === before.bytes) return false
    if (!series) {
      if ((this.isFull && !isOwn(key)) || (inCount + outCount + lag === 0 && bytes <= 0)) return false
      series = new Series()
      series.seenIn = this.#sampleNumber
      this.#series.set(key, series)
      this.#sizeBytes += costOf(key, series)
    }
    const { isFull } = series
    if (isFull) this.#thin(series)
    // a lag that has stood still has no points, but has lasted into the step of this one
    const lagMax = series.at < this.state.sampledAt ? Math.max(lag, series.lag) : lag
    series.add({ at: this.#at, inCount, outCount, lag, lagMax, bytes })
    return isFull
  }

  /** Drops the series of deleted subjects, and keeps the budget. Each step handles one expensive series. */
  *finish({ diskBytes, diskUsedBytes, hasQueues, isLeading, spanMs, work }: SampleFacts): Generator<void> {
    const ms = Math.max(Math.round(spanMs), 1)
    this.note(SAMPLES, { inCount: ms, outCount: isLeading ? ms : 0, lag: diskUsedBytes, bytes: diskBytes })
    this.state.sampledAt = this.#at
    yield* forEachInSteps(this.#series, ([key, series]) => this.#dropIfDeleted(key, series, hasQueues))
    if (this.#adjustLevel(work)) for (const series of this.#series.values()) yield this.#thin(series)
    if (this.state.level === 2 && this.#sizeBytes > this.#bytesMax * 1.05) this.#dropNewest()
  }

  read(subject: TrendSubject, range: TrendRange, now: number): Trend {
    const stepSeconds = stepOf(range, this.state.level)
    const from = endOf(Math.max(now, this.state.sampledAt) - RANGE_SECONDS[range], stepSeconds)
    const series = this.#series.get(keyOf(subject))
    if (!series && this.isFull) return { stepSeconds, steps: [], isLeftOut: true }
    const samples = (this.#series.get(SAMPLES)?.points() ?? []).filter(({ at }) => at > from)
    const points = (series?.points() ?? []).filter(({ at }) => at <= this.state.sampledAt)
    const steps = stepsOf({ samples, points, from, stepSeconds })
    const shown = (step: TrendStep): TrendStep =>
      subject.kind === 'broker' ? step : { ...step, diskUsedBytes: undefined, diskBytes: undefined }
    const known = subject.kind === 'queue' ? steps.filter(({ ledMs }) => ledMs > 0) : steps
    return { stepSeconds, steps: known.map(shown), isLeftOut: false }
  }

  /** A level stays as long as its points, because shorter steps cannot show them. @returns whether it has risen */
  #adjustLevel(work: number): boolean {
    const { state } = this
    const byWork = WORK_MAX.filter((max) => work > max).length
    if (state.level < 2 && (byWork > state.level || this.#sizeBytes > this.#bytesMax * 0.9)) {
      state.level = state.level === 0 ? 1 : 2
      state.neededAt = this.#at
      return true
    }
    if (byWork >= state.level || this.#sizeBytes > this.#bytesMax / 4) state.neededAt = this.#at
    else if (this.#at - state.neededAt > KEPT_SECONDS) {
      state.level = state.level === 2 ? 1 : 0
      state.neededAt = this.#at
    }
    return false
  }

  #dropIfDeleted(key: string, series: Series, hasQueues: boolean): void {
    const isGone =
      hasQueues || !key.startsWith('q') ? series.seenIn !== this.#sampleNumber : this.#isOld(series)
    if (isGone && !isOwn(key)) this.#drop(key, series)
  }

  /** Leaves the book full, so that they get no new series. */
  #dropNewest(): void {
    for (const [key, series] of [...this.#series].reverse())
      if (this.#sizeBytes > this.#bytesMax * 1.02 && !isOwn(key)) this.#drop(key, series)
  }

  #isOld(series: Series): boolean {
    return series.at < this.#at - KEPT_SECONDS
  }

  #thin(series: Series): void {
    this.#replace(series, thinned(series.points(), this.#at, this.state.level))
  }

  #replace(series: Series, points: readonly Point[]): void {
    this.#sizeBytes -= series.capacityBytes
    series.replace(points)
    this.#sizeBytes += series.capacityBytes
  }

  #drop(key: string, series: Series): void {
    this.#series.delete(key)
    this.#sizeBytes -= costOf(key, series)
  }
}

function isOwn(key: string): boolean {
  return key === SAMPLES || key === 'b'
}

function costOf(key: string, series: Series): number {
  return SERIES_BYTES + key.length + series.capacityBytes
}

interface Reading {
  readonly samples: readonly Point[]
  readonly points: readonly Point[]
  readonly from: number
  readonly stepSeconds: number
}

function stepsOf({ from, points, samples, stepSeconds }: Reading): TrendStep[] {
  const steps: TrendStep[] = []
  let [next, state, ledMs] = [0, ORIGIN, 0]
  for (const [index, sample] of samples.entries()) {
    const end = endOf(sample.at, stepSeconds)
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
