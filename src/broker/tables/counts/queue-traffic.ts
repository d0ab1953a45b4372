import type { BrokerStats as BrokerStatsItems } from '../../../protocol/body/broker-stats-data.ts'
import { type Counted, StatsWindows } from './stats-windows.ts'
import { Traffic } from './traffic.ts'

/** Indexes of a queue's numbers: messages, bytes, requests. */
const COUNT = 0
const BYTES = 1
const TIMES = 2
/** Total milliseconds that timed requests took, and their number. */
const MS = 3
const TIMED = 4
const NUMBERS = 5

/**
 * Statistic of a queue: messages or bytes per request, or milliseconds per request. `timedMs` is
 * for queues where only some requests are timed: the average covers only these.
 */
export type QueueTrafficUnit = 'count' | 'bytes' | 'ms' | 'timedMs'

const PLACES: Readonly<Record<QueueTrafficUnit, readonly [sum: number, times: number]>> = {
  count: [COUNT, TIMES],
  bytes: [BYTES, TIMES],
  ms: [MS, TIMES],
  timedMs: [MS, TIMED],
}

/**
 * Queues with higher ids are counted only in their topic: samples of all queues would take too much
 * memory.
 */
const QUEUE_ID_MAX = 4095

/**
 * Counts the messages of a topic and of each of its queues (RocketMQ's `enableDetailStat`, which is
 * on by default there too). The numbers of all queues are in one array, and a sample is a copy of
 * it. An unchanged array is not copied again, so idle topics take no memory.
 */
export class QueueTraffic extends Traffic {
  readonly #numbers: number[] = []
  #isChanged = false
  #lastSample: readonly number[] = []
  readonly #queueWindows = new StatsWindows<readonly number[]>()

  /** Like `add`, but also counts the request in a queue. */
  addIn(queueId: number, count: number, bytes: number): void {
    this.add(count, bytes)
    if (queueId > QUEUE_ID_MAX) return
    const at = this.#placeOf(queueId)
    const numbers = this.#numbers
    numbers[at + COUNT] = (numbers[at + COUNT] as number) + count
    numbers[at + BYTES] = (numbers[at + BYTES] as number) + bytes
    numbers[at + TIMES] = (numbers[at + TIMES] as number) + 1
  }

  /**
   * Subtracts `times` requests, for messages that are counted one by one but came in one request.
   */
  subtractRequests(queueId: number, times: number): void {
    this.times -= times
    if (queueId > QUEUE_ID_MAX) return
    const at = this.#placeOf(queueId) + TIMES
    this.#numbers[at] = (this.#numbers[at] as number) - times
  }

  /** Adds the duration of a request. */
  took(queueId: number, ms: number): void {
    if (queueId > QUEUE_ID_MAX) return
    const at = this.#placeOf(queueId)
    const numbers = this.#numbers
    numbers[at + MS] = (numbers[at + MS] as number) + ms
    numbers[at + TIMED] = (numbers[at + TIMED] as number) + 1
  }

  override sample(tick: number, monoMs: number): void {
    super.sample(tick, monoMs)
    if (this.#isChanged) this.#lastSample = this.#numbers.slice()
    this.#isChanged = false
    this.#queueWindows.add(tick, monoMs, this.#lastSample)
  }

  /** Returns the statistics of a queue, or undefined if nothing was ever counted for it. */
  queueStats(queueId: number, unit: QueueTrafficUnit, monoMs: number): BrokerStatsItems | undefined {
    const [sum, times] = PLACES[unit]
    const at = queueId * NUMBERS
    const countedIn = (numbers: readonly number[]): Counted => ({
      sum: numbers[at + sum] ?? 0,
      times: numbers[at + times] ?? 0,
    })
    const now = countedIn(this.#numbers)
    return now.times > 0 ? this.#queueWindows.stats(now, countedIn, monoMs) : undefined
  }

  /** Returns the index of a queue's first number. The caller is expected to change the numbers. */
  #placeOf(queueId: number): number {
    const at = queueId * NUMBERS
    while (this.#numbers.length < at + NUMBERS) this.#numbers.push(0)
    this.#isChanged = true
    return at
  }
}
