import { distinct, gauge, type Metric, type Sample, type Samples } from '../../base/metric.ts'
import { groupOfTopic, hasSystemPrefix, isDlqTopic, isRetryTopic } from '../../protocol/model/names.ts'
import type { Lag } from '../consumer-lags.ts'
import type { ExporterScrape } from './exporter-scrape.ts'

const TOPIC = ['cluster', 'broker', 'topic'] as const
const GROUP = [...TOPIC, 'group'] as const
const DIFF = ['group', 'topic', 'countOfOnlineConsumers', 'msgModel'] as const

/** The number of Java's MessageModel.CLUSTERING. Broadcasting groups have no lag. */
const CLUSTERING = '1'

type TopicFilter = (topic: string) => boolean

const isPlainTopic: TopicFilter = (topic) => groupOfTopic(topic) === undefined

/** Positions of producers, groups and slaves, and the distances between them. */
export const offsetMetrics: readonly Metric<ExporterScrape>[] = [
  ofQueues('rocketmq_producer_offset', 'Sum of the ends of the queues of a topic', isPlainTopic, 'topic'),
  ofQueues(
    'rocketmq_topic_retry_offset',
    'Sum of the ends of the queues of a retry topic',
    isRetryTopic,
    'topic',
  ),
  ofQueues('rocketmq_topic_dlq_offset', 'Dead letters that a group has ever had', isDlqTopic, 'group'),
  ofProgress(
    'rocketmq_consumer_offset',
    'Sum of the offsets of a group in a topic',
    ({ consumed }) => consumed,
  ),
  ofProgress(
    'rocketmq_group_get_latency_by_storetime',
    'Age of the oldest message not yet consumed, in milliseconds',
    ({ latencyMs }) => latencyMs,
  ),
  ofDiffs('rocketmq_group_diff', 'Messages not yet consumed', isPlainTopic),
  ofDiffs('rocketmq_group_retrydiff', 'Retries not yet consumed', isRetryTopic),
  ofDiffs('rocketmq_group_dlqdiff', 'Dead letters not yet consumed by a group that reads them', isDlqTopic),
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

function ofQueues(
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
  return distinct(gauge(name, help, ['cluster', 'broker', label], samples))
}

function ofProgress(name: string, help: string, value: (lag: Lag) => number): Metric<ExporterScrape> {
  return ofLags(name, help, GROUP, (lag, { names }) =>
    isDlqTopic(lag.topic)
      ? undefined
      : { labels: { ...names, topic: lag.topic, group: lag.group }, value: value(lag) },
  )
}

/** As in the exporter, the value is negative if a group has committed offsets that its queues do not have yet. */
function ofDiffs(name: string, help: string, isWanted: TopicFilter): Metric<ExporterScrape> {
  return ofLags(name, help, DIFF, ({ ahead, behind, group, topic }, { broker: { clients } }) => {
    if (!isWanted(topic)) return undefined
    const countOfOnlineConsumers = String(clients.consumerGroup(group)?.clientIds.length ?? 0)
    return { labels: { group, topic, countOfOnlineConsumers, msgModel: CLUSTERING }, value: behind - ahead }
  })
}

function ofLags(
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
  return distinct(gauge(name, help, labels, async (scrape) => samples(await scrape.lags, scrape)))
}
