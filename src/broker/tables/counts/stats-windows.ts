import type {
  BrokerStatsItem,
  BrokerStats as BrokerStatsItems,
} from '../../../protocol/body/broker-stats-data.ts'

/**
 * Interval and number of samples of each window: a minute, an hour, a day (RocketMQ's StatsItem). A
 * statistic covers the time from the oldest sample until now, so that it is current and its rate is
 * exact.
 */
const MINUTE = { intervalMs: 10_000, samplesMax: 6 } as const
const HOUR = { intervalMs: 600_000, samplesMax: 6 } as const
const DAY = { intervalMs: 3_600_000, samplesMax: 24 } as const

/** Number of `MINUTE` ticks between two samples of the longer windows. */
const HOUR_TICKS = HOUR.intervalMs / MINUTE.intervalMs
const DAY_TICKS = DAY.intervalMs / MINUTE.intervalMs

/** A sum since the start, and the number of values in it. */
export interface Counted {
  readonly sum: number
  readonly times: number
}

const NOTHING: Counted = { sum: 0, times: 0 }

/** Samples of one counter over the last minute, hour and day. */
export class StatsWindows<Sample> {
  readonly #minute = new StatsWindow<Sample>(MINUTE)
  readonly #hour = new StatsWindow<Sample>(HOUR)
  readonly #day = new StatsWindow<Sample>(DAY)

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
  stats(now: Counted, countedIn: (sample: Sample) => Counted, monoMs: number): BrokerStatsItems {
    return {
      statsMinute: this.#minute.item(now, countedIn, monoMs),
      statsHour: this.#hour.item(now, countedIn, monoMs),
      statsDay: this.#day.item(now, countedIn, monoMs),
    }
  }
}

interface TimedSample<Sample> {
  readonly monoMs: number
  /** undefined: before anything was counted. */
  readonly sample: Sample | undefined
}

/** Samples of one window. An empty sample, one interval earlier, precedes the first one. */
class StatsWindow<Sample> {
  readonly #intervalMs: number
  readonly #samplesMax: number
  /** Oldest first. */
  readonly #samples: TimedSample<Sample>[] = []

  constructor({ intervalMs, samplesMax }: { readonly intervalMs: number; readonly samplesMax: number }) {
    this.#intervalMs = intervalMs
    this.#samplesMax = samplesMax
  }

  add(sample: Sample, monoMs: number): void {
    const samples = this.#samples
    if (samples.length === 0) samples.push(this.#nothing(monoMs))
    samples.push({ monoMs, sample })
    if (samples.length > this.#samplesMax) samples.shift()
  }

  item(now: Counted, countedIn: (sample: Sample) => Counted, nowMonoMs: number): BrokerStatsItem {
    const { monoMs, sample } = this.#samples[0] ?? this.#nothing(nowMonoMs)
    const before = sample === undefined ? NOTHING : countedIn(sample)
    const [sum, times, elapsedMs] = [now.sum - before.sum, now.times - before.times, nowMonoMs - monoMs]
    return { sum, tps: elapsedMs > 0 ? (sum * 1000) / elapsedMs : 0, avgpt: times > 0 ? sum / times : 0 }
  }

  #nothing(monoMs: number): TimedSample<Sample> {
    return { monoMs: monoMs - this.#intervalMs, sample: undefined }
  }
}
