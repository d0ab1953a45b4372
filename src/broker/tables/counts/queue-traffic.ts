import type { BrokerStats as BrokerStatsItems } from '../../../protocol/body/broker-stats-data.ts'
import { StatsWindows, type SumAndCount } from './stats-windows.ts'
import { Traffic } from './traffic.ts'

/** Indexes into a queue's counters: messages, bytes, requests. */
const COUNT_INDEX = 0
const BYTES_INDEX = 1
const REQUESTS_INDEX = 2
/** Indexes of the total milliseconds of timed requests, and of their number. */
const MS_INDEX = 3
const TIMED_REQUESTS_INDEX = 4
const COUNTERS_PER_QUEUE = 5

/**
 * Statistic of a queue: messages or bytes per request, or milliseconds per request. `timedMs` is
 * for queues where only some requests are timed: the average covers only these.
 */
export type QueueTrafficUnit = 'count' | 'bytes' | 'ms' | 'timedMs'

const INDEXES_BY_UNIT: Readonly<Record<QueueTrafficUnit, readonly [sum: number, times: number]>> = {
  count: [COUNT_INDEX, REQUESTS_INDEX],
  bytes: [BYTES_INDEX, REQUESTS_INDEX],
  ms: [MS_INDEX, REQUESTS_INDEX],
  timedMs: [MS_INDEX, TIMED_REQUESTS_INDEX],
}

/** Queues with higher ids are counted only in their topic: samples of all queues would take too much memory. */
const QUEUE_ID_MAX = 4095

/**
 * Counts the messages of a topic and of each of its queues (RocketMQ's `enableDetailStat`, which is
 * on by default there too). The numbers of all queues are in one array, and a sample is a copy of
 * it. An unchanged array is not copied again, so idle topics take no memory.
 */
export class QueueTraffic extends Traffic {
  readonly #counters: number[] = []
  #isChanged = false
  #lastSample: readonly number[] = []
  readonly #queueWindows = new StatsWindows<readonly number[]>()

  /** Like `add`, but also counts the request in a queue. */
  addIn(queueId: number, count: number, bytes: number): void {
    this.add(count, bytes)
    if (queueId > QUEUE_ID_MAX) return
    const at = this.#firstCounterOf(queueId)
    const numbers = this.#counters
    numbers[at + COUNT_INDEX] = (numbers[at + COUNT_INDEX] as number) + count
    numbers[at + BYTES_INDEX] = (numbers[at + BYTES_INDEX] as number) + bytes
    numbers[at + REQUESTS_INDEX] = (numbers[at + REQUESTS_INDEX] as number) + 1
  }

  /** Subtracts `times` requests, for messages that are counted one by one but came in one request. */
  subtractRequests(queueId: number, times: number): void {
    this.times -= times
    if (queueId > QUEUE_ID_MAX) return
    const at = this.#firstCounterOf(queueId) + REQUESTS_INDEX
    this.#counters[at] = (this.#counters[at] as number) - times
  }

  /** Adds the duration of a request. */
  took(queueId: number, ms: number): void {
    if (queueId > QUEUE_ID_MAX) return
    const at = this.#firstCounterOf(queueId)
    const numbers = this.#counters
    numbers[at + MS_INDEX] = (numbers[at + MS_INDEX] as number) + ms
    numbers[at + TIMED_REQUESTS_INDEX] = (numbers[at + TIMED_REQUESTS_INDEX] as number) + 1
  }

  override sample(tick: number, monoMs: number): void {
    super.sample(tick, monoMs)
    if (this.#isChanged) this.#lastSample = this.#counters.slice()
    this.#isChanged = false
    this.#queueWindows.add(tick, monoMs, this.#lastSample)
  }

  /** Returns the statistics of a queue, or undefined if nothing was ever counted for it. */
  queueStats(queueId: number, unit: QueueTrafficUnit, monoMs: number): BrokerStatsItems | undefined {
    const [sum, times] = INDEXES_BY_UNIT[unit]
    const at = queueId * COUNTERS_PER_QUEUE
    const countedIn = (numbers: readonly number[]): SumAndCount => ({
      sum: numbers[at + sum] ?? 0,
      times: numbers[at + times] ?? 0,
    })
    const now = countedIn(this.#counters)
    return now.times > 0 ? this.#queueWindows.stats(now, countedIn, monoMs) : undefined
  }

  /** Returns the index of a queue's first counter, and marks the counters as changed. */
  #firstCounterOf(queueId: number): number {
    const at = queueId * COUNTERS_PER_QUEUE
    while (this.#counters.length < at + COUNTERS_PER_QUEUE) this.#counters.push(0)
    this.#isChanged = true
    return at
  }
}
