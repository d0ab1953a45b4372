import type { TopicReport } from '../../protocol/body/reports.ts'
import { decodeTopicList } from '../../protocol/body/topic-list.ts'
import { decodeTopicStats, type TopicStats } from '../../protocol/body/topic-stats.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { groupOfTopic, isSystemTopic } from '../../protocol/model/names.ts'
import type { TopicConfig } from '../../protocol/model/topic-config.ts'
import { topicAt, topicsOf } from '../cluster/broker-tables.ts'
import type { BrokerAddress } from '../cluster/cluster.ts'
import { mapConcurrently } from '../cluster/many-requests.ts'
import { maxOf, sumOf } from './merge.ts'
import { type ReportingCluster, unlessRefused } from './reporting-cluster.ts'

/** The maximum number of per-topic or per-group requests of one kind that a report sends to a RocketMQ broker. */
export const SINGLE_REQUESTS_MAX = 200

/** Builds topic reports using only RocketMQ's requests. With many topics, their sizes stay unknown. */
export async function rocketmqTopics(
  survey: ReportingCluster,
  { address }: BrokerAddress,
  { topic, withSystem }: { readonly topic: string | undefined; readonly withSystem: boolean },
): Promise<TopicReport[]> {
  const list = await unlessRefused(survey.broker(address, RequestCode.GET_SYSTEM_TOPIC_LIST_FROM_BROKER))
  const own = new Set(list ? decodeTopicList(list.body).topics : [])
  const isSystem = (name: string): boolean => own.has(name) || isSystemTopic(name)
  const configs =
    topic === undefined
      ? [...(await topicsOf(survey, address)).values()].filter(
          ({ topicName }) => withSystem || (!isSystem(topicName) && groupOfTopic(topicName) === undefined),
        )
      : [(await topicAt(survey, address, topic))?.config ?? []].flat()
  return mapConcurrently(configs, async (config) => {
    const { topicName } = config
    const stats = configs.length > SINGLE_REQUESTS_MAX ? undefined : await statsOf(survey, address, topicName)
    return reportOf(config, isSystem(topicName), stats)
  })
}

/** The queues of a topic. Undefined if the broker does not have it, or does not show it to this user. */
export async function statsOf(
  survey: ReportingCluster,
  address: string,
  topic: string,
): Promise<TopicStats | undefined> {
  const response = await unlessRefused(survey.broker(address, RequestCode.GET_TOPIC_STATS_INFO, { topic }))
  return response && decodeTopicStats(response.body)
}

/** Number of messages in these queues. */
export function messagesIn({ offsetTable }: TopicStats): number {
  return [...offsetTable.values()].reduce((sum, { maxOffset, minOffset }) => sum + maxOffset - minOffset, 0)
}

function reportOf(config: TopicConfig, isSystem: boolean, stats: TopicStats | undefined): TopicReport {
  const times = [...(stats?.offsetTable.values() ?? [])].map(({ lastUpdateTimestamp }) => lastUpdateTimestamp)
  return {
    topic: config.topicName,
    type: config.attributes.get('message.type'),
    isSystem,
    isOrdered: config.order,
    perm: config.perm,
    readQueues: config.readQueueNums,
    writeQueues: config.writeQueueNums,
    staticQueues: undefined,
    messages: stats && messagesIn(stats),
    inPerSecond: sumOf([stats?.topicPutTps]),
    lastStoredMs: maxOf(times.filter((ms) => ms > 0)),
  }
}
