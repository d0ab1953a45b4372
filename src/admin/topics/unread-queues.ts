import { highestOf } from '../../base/lists.ts'
import { decodeTopicStats } from '../../protocol/body/topic-stats.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { encodeTopicConfigList, type TopicConfig } from '../../protocol/model/topic-config.ts'
import { allowMissingTopic, type BrokerAddress, type Cluster } from '../cluster/cluster.ts'
import { mapConcurrently, putInParts } from '../cluster/many-requests.ts'
import { consumeStatsOf } from '../groups/group-progress.ts'
import { groupsOfTopic } from '../groups/topic-groups.ts'

/** The number of messages in those queues of a topic whose id is at least a given one. */
interface StoredMessageCount {
  readonly messages: number
  /** The highest id of a queue that has messages, plus 1. */
  readonly end: number
}

/** Counts the messages of one broker in queues from `queueId` on. Queues that can no longer be read count as empty. */
async function countStoredFrom(
  cluster: Cluster,
  address: string,
  { topic, queueId }: { readonly topic: string; readonly queueId: number },
): Promise<StoredMessageCount> {
  // Allow a missing topic: perhaps only other broker groups of the catalogue have it.
  const stats = await cluster
    .broker(address, RequestCode.GET_TOPIC_STATS_INFO, { topic })
    .catch(allowMissingTopic)
  let [messages, end] = [0, queueId]
  for (const [queue, { maxOffset, minOffset }] of stats ? decodeTopicStats(stats.body).offsetTable : []) {
    if (queue.queueId < queueId || maxOffset === minOffset) continue
    messages += maxOffset - minOffset
    end = Math.max(end, queue.queueId + 1)
  }
  return { messages, end }
}

/**
 * Counts the messages that at least one group has not read. Counts all if there is no group.
 * @param stored the number of stored messages
 */
async function unreadOf(
  stored: number,
  cluster: Cluster,
  { address, topic, queueId }: { readonly address: string; readonly topic: string; readonly queueId: number },
): Promise<number> {
  if (stored === 0) return 0
  const lags = await mapConcurrently(await groupsOfTopic(cluster, address, topic), async (consumerGroup) => {
    const stats = await consumeStatsOf(cluster, address, { consumerGroup, topic })
    const queues = [...(stats?.offsetTable ?? [])].filter(([queue]) => queue.queueId >= queueId)
    return queues.reduce((sum, [, each]) => sum + each.brokerOffset - each.consumerOffset, 0)
  })
  return lags.length === 0 ? stored : Math.min(stored, highestOf(lags))
}

/**
 * Reduces the number of read queues of a topic, without losing unread messages in the removed
 * queues. TernMQ keeps such queues readable until all groups have read them. On RocketMQ the number
 * of read queues stays as it is, unless the user gave it explicitly.
 * @returns notes for the user
 */
export async function reduceReadQueues(
  cluster: Cluster,
  { address, brokerName }: BrokerAddress,
  change: {
    readonly topic: string
    readonly before: number
    readonly after: number
    readonly isExplicit: boolean
    readonly put: (readQueueNums: number) => Promise<unknown>
  },
): Promise<string[]> {
  const { after, before, isExplicit, put, topic } = change
  const place = { topic, queueId: after }
  const { end, messages: stored } = await countStoredFrom(cluster, address, place)
  const unread = await unreadOf(stored, cluster, { address, ...place })
  await put(after)
  if (stored === 0) return []
  const [which, have] =
    after === end - 1 ? [`queue ${after}`, 'has'] : [`queues ${after} to ${end - 1}`, 'have']
  const command = (readQueues: number): string => `ternmq topic create ${topic} --read-queues ${readQueues}`
  const later = `New groups do not get them. To open the queues again: ${command(end)}`
  if (unread === 0)
    return [`${which} on ${brokerName} ${have} ${stored} messages, which all groups have read. ${later}`]
  const found = `${which} on ${brokerName} still ${have} ${unread} unread messages`
  if ((await countStoredFrom(cluster, address, place)).messages > 0)
    return [`${found}, which consumers can read until all groups have done so. ${later}`]
  if (isExplicit)
    return [`${found}, which no consumer gets any more. To open the queues again: ${command(end)}`]
  await put(before)
  return [
    `${found}, so ${before} queues stay readable, and only ${after} are written. When ternmq group progress shows no lag there, run ${command(after)}`,
  ]
}

/** The topic configs to send to a broker, and the ones that it already has. */
interface TopicChanges {
  readonly configs: readonly TopicConfig[]
  readonly known: ReadonlyMap<string, TopicConfig>
  /** Whether the broker has already validated the list, so that it can be sent in several requests. */
  readonly isChecked?: boolean
}

/**
 * Creates or changes topics of one broker.
 * @returns notes about topics that get fewer queues
 */
export async function putTopics(
  cluster: Cluster,
  master: BrokerAddress,
  { configs, known, isChecked }: TopicChanges,
): Promise<string[]> {
  const put = (list: readonly TopicConfig[]): Promise<unknown> =>
    cluster.broker(master.address, RequestCode.UPDATE_AND_CREATE_TOPIC_LIST, {}, encodeTopicConfigList(list))
  const before = ({ topicName }: TopicConfig): number => known.get(topicName)?.readQueueNums ?? 0
  const others = configs.filter((config) => config.readQueueNums >= before(config))
  await putInParts(others, encodeTopicConfigList, put, isChecked)
  const reduced = configs.filter((config) => config.readQueueNums < before(config))
  const notes = await mapConcurrently(reduced, async (config) => {
    const { readQueueNums: after, topicName: topic } = config
    const change = { topic, before: before(config), after, isExplicit: false }
    const found = await reduceReadQueues(cluster, master, {
      ...change,
      put: (readQueueNums) => put([{ ...config, readQueueNums }]),
    })
    return found.map((note) => `${topic}: ${note}`)
  })
  return notes.flat()
}
