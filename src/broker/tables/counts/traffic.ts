import type { BrokerStats as BrokerStatsItems } from '../../../protocol/body/broker-stats-data.ts'
import { StatsWindows, type SumAndCount } from './stats-windows.ts'

/** What a RocketMQ statistic counts: messages (`..._NUMS`) or bytes (`..._SIZE`). */
export type TrafficUnit = 'count' | 'bytes'

type Sample = Readonly<Record<TrafficUnit | 'times', number>>

/**
 * Counts one kind of event, such as messages stored in a topic or fetched by a group. Hot paths
 * only add numbers. The values per minute, hour and day come from the samples that `BrokerStats`
 * takes.
 */
export class Traffic {
  /** Number of messages since startup. */
  count = 0
  bytes = 0
  /** Number of requests that stored or fetched the messages. */
  times = 0
  #windows: StatsWindows<Sample> | undefined

  add(count: number, bytes: number): void {
    this.count += count
    this.bytes += bytes
    this.times++
  }

  /** Takes a sample. `tick` counts from 0 and increases every 10 s. */
  sample(tick: number, monoMs: number): void {
    const { bytes, count, times } = this
    this.#windows ??= new StatsWindows()
    this.#windows.add(tick, monoMs, { count, bytes, times })
  }

  /** Returns the statistics in the form of a VIEW_BROKER_STATS_DATA response. */
  stats(unit: TrafficUnit, monoMs: number): BrokerStatsItems {
    const countedIn = (sample: Sample): SumAndCount => ({ sum: sample[unit], times: sample.times })
    const windows = this.#windows ?? new StatsWindows<Sample>()
    return windows.stats(countedIn(this), countedIn, monoMs)
  }

  /** Messages per second over the last minute. */
  tps(monoMs: number): number {
    return this.#windows?.minute(messagesIn(this), messagesIn, monoMs).tps ?? 0
  }
}

function messagesIn({ count, times }: Sample): SumAndCount {
  return { sum: count, times }
}
