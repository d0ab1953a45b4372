import type { Clock } from '../../../base/host.ts'

/** Milliseconds between two samples. */
export const SAMPLE_INTERVAL_MS = 10_000

/** Windows for rates, in samples: 10 s, 60 s, 600 s (StoreStatsService). */
const WINDOWS_SAMPLES = [1, 6, 60] as const

/** Counters for which rates are available. */
export type RatedCounter =
  | 'put'
  | 'copied'
  | 'fetched'
  | 'pullsFound'
  | 'pullsMissed'
  | 'timersIn'
  | 'timersOut'

/** Messages that have come in, and that have gone out to consumers. */
export interface MessageCounts {
  readonly inCount: number
  readonly outCount: number
}

type Sample = Readonly<Record<RatedCounter | 'monoMs', number>> & MessageCounts

/** Message counts since startup, without those of RocketMQ's system topics. */
interface UserTotals {
  readonly put: number
  readonly fetched: number
}

const ZERO_TOTALS: UserTotals = { put: 0, fetched: 0 }

/**
 * Counters of the whole broker since its start. Hot paths only add numbers. Rates come from samples
 * taken every ten seconds.
 */
export class BrokerCounters {
  /** Number of stored messages. */
  put = 0
  /** Bytes of stored messages in the commit log. */
  putRecordBytes = 0
  /** Messages that the store has refused. */
  putFailed = 0
  /** Messages sent to consumers. */
  fetched = 0
  /** Pulls that found messages, and pulls that did not. */
  pullsFound = 0
  pullsMissed = 0
  /** Timer messages added to the timer index, and timer messages delivered or stored again from it. */
  timersIn = 0
  timersOut = 0
  /** Messages skipped because they could not be delivered and must not block others. */
  skipped = 0
  /** Longest time that a pull has waited for the disk, in whole milliseconds. */
  loadMsMax = 0
  /** Number of stored messages (below: fetched messages), without those of the RocketMQ system topics. */
  userPut = 0
  userFetched = 0
  readonly #clock: Clock
  /** The recent samples of the counters, newest last. */
  readonly #samples: Sample[] = []
  readonly #sources: (() => MessageCounts)[] = []
  #currentDay = -1
  #yesterdayMorning = ZERO_TOTALS
  #todayMorning = ZERO_TOTALS

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * Takes a sample. Called at the start and then every `SAMPLE_INTERVAL_MS`.
   * @param copied number of messages that a slave has copied from its master
   */
  sample(copied = 0): void {
    const { put, fetched, pullsFound, pullsMissed, timersIn, timersOut } = this
    const monoMs = this.#clock.monoMs()
    this.#samples.push({
      ...this.ofAllProtocols(),
      monoMs,
      put,
      copied,
      fetched,
      pullsFound,
      pullsMissed,
      timersIn,
      timersOut,
    })
    const countMax = WINDOWS_SAMPLES[2] + 1
    if (this.#samples.length > countMax) this.#samples.shift()
    const { day } = this.#clock.localTime(this.#clock.nowMs())
    if (this.#currentDay !== -1 && day !== this.#currentDay) this.#rollOverDay()
    this.#currentDay = day
  }

  /** Returns events per second over the last 10, 60 and 600 seconds, or over the broker's uptime if that is shorter. */
  rates(counter: RatedCounter): number[] {
    const newest = this.#samples.at(-1)
    return WINDOWS_SAMPLES.map((count) => {
      const oldest = this.#samples[Math.max(0, this.#samples.length - 1 - count)]
      if (!newest || !oldest || newest === oldest) return 0
      return ((newest[counter] - oldest[counter]) * 1000) / (newest.monoMs - oldest.monoMs)
    })
  }

  /** Adds the messages that do not pass through topics to `ofAllProtocols`. */
  addSource(counts: () => MessageCounts): void {
    this.#sources.push(counts)
  }

  ofAllProtocols(): MessageCounts {
    const sum = { inCount: this.userPut, outCount: this.userFetched }
    for (const { inCount, outCount } of this.#sources.map((counts) => counts())) {
      sum.inCount += inCount
      sum.outCount += outCount
    }
    return sum
  }

  /** Returns the messages per second of all protocols, over the last one to two sample intervals. */
  ratesOfAllProtocols(): MessageCounts {
    const [now, before] = [this.ofAllProtocols(), this.#samples.at(-2) ?? this.#samples.at(-1)]
    const seconds = Math.max(this.#clock.monoMs() - (before?.monoMs ?? 0), 1000) / 1000
    const rateOf = (way: keyof MessageCounts): number => (before ? (now[way] - before[way]) / seconds : 0)
    return { inCount: rateOf('inCount'), outCount: rateOf('outCount') }
  }

  /** Message totals at the last midnight in the machine's time zone; 0 before the first midnight. */
  get todayMorning(): UserTotals {
    return this.#todayMorning
  }

  /** Message totals at the midnight before the last one. */
  get yesterdayMorning(): UserTotals {
    return this.#yesterdayMorning
  }

  #rollOverDay(): void {
    this.#yesterdayMorning = this.#todayMorning
    this.#todayMorning = { put: this.userPut, fetched: this.userFetched }
  }
}
