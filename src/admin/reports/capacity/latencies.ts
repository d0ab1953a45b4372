import { build } from 'hdr-histogram-js'

/** The histogram range: microseconds up to one minute, with three significant digits. */
const HISTOGRAM = {
  lowestDiscernibleValue: 1,
  highestTrackableValue: 60_000_000,
  numberOfSignificantValueDigits: 3,
} as const

/** The latencies of a measurement. */
export class Latencies {
  readonly #histogram = build(HISTOGRAM)

  get count(): number {
    return this.#histogram.totalCount
  }

  get maxMs(): number {
    return Math.round(this.#histogram.maxValue) / 1000
  }

  add(us: number): void {
    this.#histogram.recordValue(Math.min(Math.max(Math.round(us), 1), HISTOGRAM.highestTrackableValue))
  }

  /** @param percentile from 0 to 100 */
  msAt(percentile: number): number {
    return Math.round(this.#histogram.getValueAtPercentile(percentile)) / 1000
  }
}
