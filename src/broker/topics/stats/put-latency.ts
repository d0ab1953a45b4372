import type { Clock } from '../../../base/host.ts'
import type { AppendOutcome, AppendWaiter } from '../../../store/append/pending-appends.ts'
import type { QueueTraffic } from '../../tables/counts/queue-traffic.ts'

/** RocketMQ's latency ranges: the upper bound in whole milliseconds, and the label (StoreStatsService). */
const LATENCY_RANGES: readonly (readonly [number, string])[] = [
  [0, '[<=0ms]'],
  [9, '[0~10ms]'],
  [49, '[10~50ms]'],
  [99, '[50~100ms]'],
  [199, '[100~200ms]'],
  [499, '[200~500ms]'],
  [999, '[500ms~1s]'],
  [1999, '[1~2s]'],
  [2999, '[2~3s]'],
  [3999, '[3~4s]'],
  [4999, '[4~5s]'],
  [9999, '[5~10s]'],
  [Number.POSITIVE_INFINITY, '[10s~]'],
]

const RANGE_BOUNDS = LATENCY_RANGES.map(([bound]) => bound)

/** Upper bounds of the finer buckets for percentiles: 20 steps of 1 ms, 15 of 2 ms and so on. */
const BUCKETS: readonly number[] = bucketBounds([
  [1, 20],
  [2, 15],
  [5, 10],
  [10, 10],
  [50, 6],
  [100, 5],
  [1000, 9],
])

/**
 * Measures the time from the arrival of a message until its producer gets a response, including the
 * time for the disk. Only one message at a time is measured. It represents all messages that
 * arrived since the last measurement, so that a busy broker reads the clock only twice per turn.
 */
export class PutLatency implements AppendWaiter {
  /** Highest latency since startup, in whole milliseconds. */
  maxMs = 0
  readonly #clock: Clock
  readonly #putCount: () => number
  #waiter: AppendWaiter | undefined
  /** Counter of the topic to which the measured message belongs. */
  #traffic: QueueTraffic | undefined
  #beganMs = 0
  #putsCounted = 0
  #rangeCounts = zeros(LATENCY_RANGES.length)
  #buckets = zeros(BUCKETS.length)
  /** Messages per latency range in the previous minute. Reports use these counts. */
  #previousRangeCounts = zeros(LATENCY_RANGES.length)
  #previousBuckets = zeros(BUCKETS.length)

  /** @param puts returns the number of messages stored since the start */
  constructor(clock: Clock, puts: () => number) {
    this.#clock = clock
    this.#putCount = puts
  }

  /** Whether no message is being timed, so that a new latency measurement can begin. */
  get isFree(): boolean {
    return this.#waiter === undefined
  }

  /**
   * Begins to measure a message.
   * @param traffic receives the duration
   * @returns the waiter to pass to the store instead of `waiter`
   */
  beginMeasurement(waiter: AppendWaiter, traffic: QueueTraffic): AppendWaiter {
    this.#waiter = waiter
    this.#traffic = traffic
    this.#beganMs = this.#clock.monoMs()
    return this
  }

  /** Called when the store has refused the measured message. */
  cancel(): void {
    this.#waiter = undefined
  }

  appended(
    outcome: AppendOutcome,
    token: number,
    queueId: number,
    queueOffset: number,
    physicalOffset: number,
  ): void {
    const waiter = this.#waiter
    this.#waiter = undefined
    const elapsedMs = Math.floor(this.#clock.monoMs() - this.#beganMs)
    this.#record(elapsedMs)
    this.#traffic?.took(queueId, elapsedMs)
    waiter?.appended(outcome, token, queueId, queueOffset, physicalOffset)
  }

  /** Called every minute. Makes the finished minute the reported one, and starts new counts. */
  rollOverMinute(): void {
    this.#previousRangeCounts = this.#rangeCounts
    this.#previousBuckets = this.#buckets
    this.#rangeCounts = zeros(LATENCY_RANGES.length)
    this.#buckets = zeros(BUCKETS.length)
  }

  /** Number of messages in each of RocketMQ's 13 latency ranges, in the previous minute. */
  get counts(): readonly number[] {
    return this.#previousRangeCounts
  }

  /** Number of messages per range of time in the previous minute: `[<=0ms]:12 [0~10ms]:5 ...`. */
  get distribution(): string {
    return LATENCY_RANGES.map(([, name], index) => `${name}:${this.#previousRangeCounts[index]} `).join('')
  }

  /**
   * Returns the milliseconds within which the given share (0 to 1) of the previous minute's
   * messages were stored, or 0 if there were none.
   */
  percentile(share: number): number {
    const counts = this.#previousBuckets
    let missing = Math.floor(counts.reduce((sum, count) => sum + count, 0) * share)
    for (const [index, count] of counts.entries()) {
      const low = BUCKETS[index - 1] ?? 0
      const width = index < BUCKETS.length - 1 ? (BUCKETS[index] ?? low) - low : 0
      if (missing <= count) return low + (count > 0 ? (width * missing) / count : 0)
      missing -= count
    }
    return 0
  }

  #record(elapsedMs: number): void {
    const puts = this.#putCount()
    const weight = Math.max(1, puts - this.#putsCounted)
    this.#putsCounted = puts
    if (elapsedMs > this.maxMs) this.maxMs = elapsedMs
    addAt(this.#rangeCounts, bucketIndexOf(RANGE_BOUNDS, elapsedMs), weight)
    addAt(this.#buckets, bucketIndexOf(BUCKETS, elapsedMs), weight)
  }
}

/** Returns the index of the latency bucket for a duration: the first whose upper bound is not exceeded. */
function bucketIndexOf(bounds: readonly number[], elapsedMs: number): number {
  let index = 0
  while (elapsedMs > (bounds[index] as number)) index++
  return index
}

function zeros(length: number): number[] {
  return new Array<number>(length).fill(0)
}

function addAt(counts: number[], index: number, weight: number): void {
  counts[index] = (counts[index] ?? 0) + weight
}

function bucketBounds(steps: readonly (readonly [number, number])[]): number[] {
  const bounds: number[] = []
  for (const [step, times] of steps) for (let i = 0; i < times; i++) bounds.push((bounds.at(-1) ?? 0) + step)
  return [...bounds, Number.POSITIVE_INFINITY]
}
