import { distinct, gauge, type Metric, one, type Samples } from '../../base/metric.ts'
import type { Traffic, TrafficUnit } from '../../broker/tables/counts/traffic.ts'
import type { GroupTopicState } from '../../broker/topics/offsets/consumer-offsets.ts'
import { groupOfTopic } from '../../protocol/model/names.ts'
import type { ExporterScrape } from './exporter-scrape.ts'

const BROKER = ['cluster', 'brokerIP', 'broker'] as const
const TOPIC = ['cluster', 'broker', 'topic'] as const
const GROUP = [...TOPIC, 'group'] as const

/** Figures of the last minute, as in VIEW_BROKER_STATS_DATA. Retry and dead-letter topics have none. */
export const rateMetrics: readonly Metric<ExporterScrape>[] = [
  ofBroker('rocketmq_broker_tps', 'Messages stored per second', 'BROKER_PUT_NUMS'),
  ofBroker('rocketmq_broker_qps', 'Messages fetched per second', 'BROKER_GET_NUMS'),
  ofTopics('rocketmq_producer_tps', 'Messages stored per second', 'count'),
  ofTopics('rocketmq_producer_message_size', 'Bytes stored per second', 'bytes'),
  ofGroups('rocketmq_consumer_tps', 'Messages fetched per second', ({ gets }, monoMs) =>
    rateOf(gets, 'count', monoMs),
  ),
  ofGroups('rocketmq_consumer_message_size', 'Bytes fetched per second', ({ gets }, monoMs) =>
    rateOf(gets, 'bytes', monoMs),
  ),
  ofGroups(
    'rocketmq_send_back_nums',
    'Messages sent back for a retry in the last minute',
    ({ backs }, monoMs) => backs?.stats('count', monoMs).statsMinute.sum,
  ),
]

function ofBroker(name: string, help: string, statistic: string): Metric<ExporterScrape> {
  return gauge(name, help, BROKER, ({ address, broker: { stats }, names: { broker, cluster } }) =>
    one(rounded(stats.find(statistic, cluster)?.statsMinute.tps ?? 0), {
      cluster,
      brokerIP: address,
      broker,
    }),
  )
}

function ofTopics(name: string, help: string, unit: TrafficUnit): Metric<ExporterScrape> {
  function* samples({ broker: { host, topics }, names }: ExporterScrape): Samples {
    for (const { name: topic, puts } of topics.all()) {
      const value = groupOfTopic(topic) === undefined ? rateOf(puts, unit, host.clock.monoMs()) : undefined
      yield value === undefined ? undefined : { labels: { ...names, topic }, value }
    }
  }
  return distinct(gauge(name, help, TOPIC, samples))
}

function ofGroups(
  name: string,
  help: string,
  read: (offsets: GroupTopicState, monoMs: number) => number | undefined,
): Metric<ExporterScrape> {
  function* samples({ broker: { clients, host, offsets }, names }: ExporterScrape): Samples {
    for (const state of offsets.all()) {
      const { group, topic } = state
      // tools, and the broker's own reading of delayed messages, have neither offsets nor subscriptions
      const isUsed =
        state.offsets.length > 0 || clients.consumerGroup(group)?.subscription(topic) !== undefined
      const value = isUsed && groupOfTopic(topic) === undefined ? read(state, host.clock.monoMs()) : undefined
      yield value === undefined ? undefined : { labels: { ...names, topic, group }, value }
    }
  }
  return distinct(gauge(name, help, GROUP, samples))
}

/** @returns undefined if nothing was ever counted */
function rateOf(traffic: Traffic, unit: TrafficUnit, monoMs: number): number | undefined {
  return traffic.count > 0 ? rounded(traffic.stats(unit, monoMs).statsMinute.tps) : undefined
}

function rounded(rate: number): number {
  return Math.round(rate * 100) / 100
}
