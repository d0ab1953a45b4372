import { gauge, type Metric, type Sample, type Samples, withDistinctLabels } from '../../base/metric.ts'
import { groupOfTopic, hasSystemPrefix, isDlqTopic, isRetryTopic } from '../../protocol/model/names.ts'
import type { Lag } from '../consumer-lags.ts'
import type { ExporterScrape } from './exporter-scrape.ts'

const TOPIC_LABELS = ['cluster', 'broker', 'topic'] as const
const GROUP_LABELS = [...TOPIC_LABELS, 'group'] as const
const DIFF_LABELS = ['group', 'topic', 'countOfOnlineConsumers', 'msgModel'] as const

/** The `msgModel` label: Java's MessageModel.CLUSTERING. It is constant, because broadcasting groups have no lag. */
const CLUSTERING = '1'

type TopicFilter = (topic: string) => boolean

const isPlainTopic: TopicFilter = (topic) => groupOfTopic(topic) === undefined

/** The offset and lag metrics of topics, consumer groups and slaves. */
export const offsetMetrics: readonly Metric<ExporterScrape>[] = [
  endOffsetGauge(
    'rocketmq_producer_offset',
    'Sum of the ends of the queues of a topic',
    isPlainTopic,
    'topic',
  ),
  endOffsetGauge(
    'rocketmq_topic_retry_offset',
    'Sum of the ends of the queues of a retry topic',
    isRetryTopic,
    'topic',
  ),
  endOffsetGauge('rocketmq_topic_dlq_offset', 'Dead letters that a group has ever had', isDlqTopic, 'group'),
  groupProgressGauge(
    'rocketmq_consumer_offset',
    'Sum of the offsets of a group in a topic',
    ({ consumed }) => consumed,
  ),
  groupProgressGauge(
    'rocketmq_group_get_latency_by_storetime',
    'Age of the oldest message not yet consumed, in milliseconds',
    ({ latencyMs }) => latencyMs,
  ),
  offsetDiffGauge('rocketmq_group_diff', 'Messages not yet consumed', isPlainTopic),
  offsetDiffGauge('rocketmq_group_retrydiff', 'Retries not yet consumed', isRetryTopic),
  offsetDiffGauge(
    'rocketmq_group_dlqdiff',
    'Dead letters not yet consumed by a group that reads them',
    isDlqTopic,
  ),
  gauge(
    'rocketmq_broker_commitlog_diff',
    'Bytes of the log that a connected slave or follower does not have',
    ['cluster', 'brokerIP', 'broker'],
    ({ names: { broker, cluster }, replication }) =>
      (replication?.slaves ?? [])
        .filter(({ address, problem }) => address !== '' && problem === '')
        .map(({ address, lagBytes }) => ({
          labels: { cluster, brokerIP: address, broker },
          value: lagBytes,
        })),
  ),
]

function endOffsetGauge(
  name: string,
  help: string,
  isWanted: TopicFilter,
  label: 'topic' | 'group',
): Metric<ExporterScrape> {
  function* samples({ broker: { store, topics }, names }: ExporterScrape): Samples {
    for (const { config, name: topic, readQueueNums } of topics.all()) {
      yield undefined
      if (!isWanted(topic)) continue
      const existing = store.queues.finderOf(topic)
      let value = 0
      for (let queueId = 0; queueId < Math.max(readQueueNums, config.writeQueueNums); queueId++) {
        value += existing(queueId)?.maxOffset ?? 0
        yield undefined
      }
      yield { labels: { ...names, [label]: label === 'topic' ? topic : (groupOfTopic(topic) ?? '') }, value }
    }
  }
  return withDistinctLabels(gauge(name, help, ['cluster', 'broker', label], samples))
}

function groupProgressGauge(name: string, help: string, value: (lag: Lag) => number): Metric<ExporterScrape> {
  return lagGauge(name, help, GROUP_LABELS, (lag, { names }) =>
    isDlqTopic(lag.topic)
      ? undefined
      : { labels: { ...names, topic: lag.topic, group: lag.group }, value: value(lag) },
  )
}

/** Creates a lag gauge. As in rocketmq-exporter, it is negative if committed offsets are beyond the queues' ends. */
function offsetDiffGauge(name: string, help: string, isWanted: TopicFilter): Metric<ExporterScrape> {
  return lagGauge(name, help, DIFF_LABELS, ({ ahead, behind, group, topic }, { broker: { clients } }) => {
    if (!isWanted(topic)) return undefined
    const countOfOnlineConsumers = String(clients.consumerGroup(group)?.clientIds.length ?? 0)
    return { labels: { group, topic, countOfOnlineConsumers, msgModel: CLUSTERING }, value: behind - ahead }
  })
}

function lagGauge(
  name: string,
  help: string,
  labels: readonly string[],
  sampleOf: (lag: Lag, scrape: ExporterScrape) => Sample | undefined,
): Metric<ExporterScrape> {
  function* samples(lags: readonly Lag[], scrape: ExporterScrape): Samples {
    const { broker } = scrape
    for (const lag of lags) {
      const { group } = lag
      const hasLag = !hasSystemPrefix(group) && !broker.clients.consumerGroup(group)?.isBroadcasting
      yield hasLag ? sampleOf(lag, scrape) : undefined
    }
  }
  return withDistinctLabels(gauge(name, help, labels, async (scrape) => samples(await scrape.lags, scrape)))
}
