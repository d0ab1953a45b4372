import { gauge, type Metric, type Samples, singleSample, withDistinctLabels } from '../../base/metric.ts'
import type { Traffic, TrafficUnit } from '../../broker/tables/counts/traffic.ts'
import type { GroupTopicState } from '../../broker/topics/offsets/consumer-offsets.ts'
import { groupOfTopic } from '../../protocol/model/names.ts'
import type { ExporterScrape } from './exporter-scrape.ts'

const BROKER_LABELS = ['cluster', 'brokerIP', 'broker'] as const
const TOPIC_LABELS = ['cluster', 'broker', 'topic'] as const
const GROUP_LABELS = [...TOPIC_LABELS, 'group'] as const

/** The rates of the last minute, as in VIEW_BROKER_STATS_DATA. Retry and dead-letter topics have none. */
export const rateMetrics: readonly Metric<ExporterScrape>[] = [
  brokerRateGauge('rocketmq_broker_tps', 'Messages stored per second', 'BROKER_PUT_NUMS'),
  brokerRateGauge('rocketmq_broker_qps', 'Messages fetched per second', 'BROKER_GET_NUMS'),
  topicRateGauge('rocketmq_producer_tps', 'Messages stored per second', 'count'),
  topicRateGauge('rocketmq_producer_message_size', 'Bytes stored per second', 'bytes'),
  groupRateGauge('rocketmq_consumer_tps', 'Messages fetched per second', ({ gets }, monoMs) =>
    rateOf(gets, 'count', monoMs),
  ),
  groupRateGauge('rocketmq_consumer_message_size', 'Bytes fetched per second', ({ gets }, monoMs) =>
    rateOf(gets, 'bytes', monoMs),
  ),
  groupRateGauge(
    'rocketmq_send_back_nums',
    'Messages sent back for a retry in the last minute',
    ({ backs }, monoMs) => backs?.stats('count', monoMs).statsMinute.sum,
  ),
]

function brokerRateGauge(name: string, help: string, statistic: string): Metric<ExporterScrape> {
  return gauge(name, help, BROKER_LABELS, ({ address, broker: { stats }, names: { broker, cluster } }) =>
    singleSample(roundToHundredths(stats.find(statistic, cluster)?.statsMinute.tps ?? 0), {
      cluster,
      brokerIP: address,
      broker,
    }),
  )
}

function topicRateGauge(name: string, help: string, unit: TrafficUnit): Metric<ExporterScrape> {
  function* samples({ broker: { host, topics }, names }: ExporterScrape): Samples {
    for (const { name: topic, puts } of topics.all()) {
      const value = groupOfTopic(topic) === undefined ? rateOf(puts, unit, host.clock.monoMs()) : undefined
      yield value === undefined ? undefined : { labels: { ...names, topic }, value }
    }
  }
  return withDistinctLabels(gauge(name, help, TOPIC_LABELS, samples))
}

function groupRateGauge(
  name: string,
  help: string,
  read: (offsets: GroupTopicState, monoMs: number) => number | undefined,
): Metric<ExporterScrape> {
  function* samples({ broker: { clients, host, offsets }, names }: ExporterScrape): Samples {
    for (const state of offsets.all()) {
      const { group, topic } = state
      // Skip tools and the broker's own reader of delayed messages, which have no offsets or subscriptions.
      const isUsed =
        state.offsets.length > 0 || clients.consumerGroup(group)?.subscription(topic) !== undefined
      const value = isUsed && groupOfTopic(topic) === undefined ? read(state, host.clock.monoMs()) : undefined
      yield value === undefined ? undefined : { labels: { ...names, topic, group }, value }
    }
  }
  return withDistinctLabels(gauge(name, help, GROUP_LABELS, samples))
}

/** Returns the last minute's rate per second, or undefined if there has never been traffic. */
function rateOf(traffic: Traffic, unit: TrafficUnit, monoMs: number): number | undefined {
  return traffic.count > 0 ? roundToHundredths(traffic.stats(unit, monoMs).statsMinute.tps) : undefined
}

function roundToHundredths(rate: number): number {
  return Math.round(rate * 100) / 100
}
