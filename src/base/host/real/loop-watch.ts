import { type IntervalHistogram, monitorEventLoopDelay, PerformanceObserver } from 'node:perf_hooks'
import { highestOf } from '../../lists.ts'
import type { EventLoopStats } from '../../process-usage.ts'

/** Sampling interval of the event loop delay. Each sample includes it, so it is subtracted. */
const RESOLUTION_MS = 5

/** Length of one measuring period. The periods of the last minute are reported. */
const PERIOD_MS = 10_000
const PERIODS_KEPT = 6

type Period = EventLoopStats['lag'] & { readonly gcMax: number }

/** Measures event loop delays and GC pauses once constructed. Reading resets nothing, so several may read. */
export class LoopWatch {
  readonly #lag: Pick<IntervalHistogram, 'max' | 'percentile' | 'reset'>
  /** Completed periods, the oldest first. */
  readonly #periods: Period[] = []
  #gcCount = 0
  #gcTotalMs = 0
  #gcMaxMs = 0

  /** @param lag delays in nanoseconds */
  constructor(lag: Pick<IntervalHistogram, 'max' | 'percentile' | 'reset'> = startedHistogram()) {
    this.#lag = lag
    setInterval(() => this.endPeriod(), PERIOD_MS).unref()
    new PerformanceObserver((list) => {
      for (const { duration } of list.getEntries()) {
        this.#gcCount++
        this.#gcTotalMs += duration
        this.#gcMaxMs = Math.max(this.#gcMaxMs, duration)
      }
    }).observe({ entryTypes: ['gc'] })
  }

  /**
   * Returns the highest delays and the longest pause of the recent periods. Count and total time of
   * pauses are since the start.
   */
  read(): EventLoopStats {
    const periods = [...this.#periods, this.#current()]
    const highest = (name: keyof Period): number => highestOf(periods.map((period) => period[name]))
    return {
      lag: { p50: highest('p50'), p99: highest('p99'), p999: highest('p999'), max: highest('max') },
      gc: { count: this.#gcCount, totalSeconds: this.#gcTotalMs / 1000, maxSeconds: highest('gcMax') },
    }
  }

  endPeriod(): void {
    if (this.#periods.push(this.#current()) > PERIODS_KEPT) this.#periods.shift()
    this.#lag.reset()
    this.#gcMaxMs = 0
  }

  #current(): Period {
    const at = (percentile: number): number => seconds(this.#lag.percentile(percentile))
    return {
      p50: at(50),
      p99: at(99),
      p999: at(99.9),
      max: seconds(this.#lag.max),
      gcMax: this.#gcMaxMs / 1000,
    }
  }
}

function startedHistogram(): IntervalHistogram {
  const histogram = monitorEventLoopDelay({ resolution: RESOLUTION_MS })
  histogram.enable()
  return histogram
}

/** Converts a reading of the histogram, in nanoseconds, and subtracts the interval of the measurement. */
function seconds(ns: number): number {
  return Math.max(0, ns / 1e9 - RESOLUTION_MS / 1000)
}
