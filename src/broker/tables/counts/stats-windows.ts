import type {
  BrokerStatsItem,
  BrokerStats as BrokerStatsItems,
} from '../../../protocol/body/broker-stats-data.ts'

/**
 * Interval and number of samples of each window: a minute, an hour, a day (RocketMQ's StatsItem). A
 * statistic covers the time from the oldest sample until now, so that it is current and its rate is
 * exact.
 */
const MINUTE_WINDOW = { intervalMs: 10_000, samplesMax: 6 } as const
const HOUR_WINDOW = { intervalMs: 600_000, samplesMax: 6 } as const
const DAY_WINDOW = { intervalMs: 3_600_000, samplesMax: 24 } as const

/** Number of 10 s ticks between two samples of the hour and day windows. */
const HOUR_TICKS = HOUR_WINDOW.intervalMs / MINUTE_WINDOW.intervalMs
const DAY_TICKS = DAY_WINDOW.intervalMs / MINUTE_WINDOW.intervalMs

/** A running sum, and the number of values in it. */
export interface SumAndCount {
  readonly sum: number
  readonly times: number
}

const ZERO_COUNT: SumAndCount = { sum: 0, times: 0 }

/** Samples of one counter over the last minute, hour and day. */
export class StatsWindows<Sample> {
  readonly #minute = new StatsWindow<Sample>(MINUTE_WINDOW)
  readonly #hour = new StatsWindow<Sample>(HOUR_WINDOW)
  readonly #day = new StatsWindow<Sample>(DAY_WINDOW)

  /** Adds a sample. `tick` counts from 0 and increases every 10 s. */
  add(tick: number, monoMs: number, sample: Sample): void {
    this.#minute.add(sample, monoMs)
    if (tick % HOUR_TICKS === 0) this.#hour.add(sample, monoMs)
    if (tick % DAY_TICKS === 0) this.#day.add(sample, monoMs)
  }

  /**
   * Returns what was counted between the oldest samples and now.
   * @param countedIn extracts the counter's value from a sample
   */
  stats(now: SumAndCount, countedIn: (sample: Sample) => SumAndCount, monoMs: number): BrokerStatsItems {
    return {
      statsMinute: this.minute(now, countedIn, monoMs),
      statsHour: this.#hour.item(now, countedIn, monoMs),
      statsDay: this.#day.item(now, countedIn, monoMs),
    }
  }

  minute(now: SumAndCount, countedIn: (sample: Sample) => SumAndCount, monoMs: number): BrokerStatsItem {
    return this.#minute.item(now, countedIn, monoMs)
  }
}

interface TimedSample<Sample> {
  readonly monoMs: number
  /** Undefined for the empty sample that stands for the time before anything was counted. */
  readonly sample: Sample | undefined
}

/** Samples of one window. An empty sample, one interval earlier, precedes the first one. */
class StatsWindow<Sample> {
  readonly #intervalMs: number
  readonly #samplesMax: number
  /** The samples, oldest first. */
  readonly #samples: TimedSample<Sample>[] = []

  constructor({ intervalMs, samplesMax }: { readonly intervalMs: number; readonly samplesMax: number }) {
    this.#intervalMs = intervalMs
    this.#samplesMax = samplesMax
  }

  add(sample: Sample, monoMs: number): void {
    const samples = this.#samples
    if (samples.length === 0) samples.push(this.#emptySample(monoMs))
    samples.push({ monoMs, sample })
    if (samples.length > this.#samplesMax) samples.shift()
  }

  item(now: SumAndCount, countedIn: (sample: Sample) => SumAndCount, nowMonoMs: number): BrokerStatsItem {
    const { monoMs, sample } = this.#samples[0] ?? this.#emptySample(nowMonoMs)
    const before = sample === undefined ? ZERO_COUNT : countedIn(sample)
    const [sum, times, elapsedMs] = [now.sum - before.sum, now.times - before.times, nowMonoMs - monoMs]
    return { sum, tps: elapsedMs > 0 ? (sum * 1000) / elapsedMs : 0, avgpt: times > 0 ? sum / times : 0 }
  }

  #emptySample(monoMs: number): TimedSample<Sample> {
    return { monoMs: monoMs - this.#intervalMs, sample: undefined }
  }
}
