import { decodeTopicList } from '../../protocol/body/topic-list.ts'
import { RequestCode, VISIBLE_ONLY } from '../../protocol/frame/request-code.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { groupsOfTopic } from '../groups/topic-groups.ts'
import { text } from '../option.ts'

/** The options that select brokers. Default: all masters of the cluster. */
export const brokerOptions = {
  cluster: text('cluster', 'only brokers of this cluster'),
  broker: text('broker', 'only this broker, by name or host:port'),
}

/** Topics that brokers create for themselves. */
export async function systemTopics(cluster: Cluster): Promise<Set<string>> {
  const own = new Set<string>()
  for (const { address } of await cluster.readableBrokers()) {
    const { body } = await cluster.broker(address, RequestCode.GET_SYSTEM_TOPIC_LIST_FROM_BROKER, {
      [VISIBLE_ONLY]: true,
    })
    for (const topic of decodeTopicList(body).topics) own.add(topic)
  }
  return own
}

/** Groups that consume a topic on any of its brokers. */
export async function groupsOf(cluster: Cluster, topic: string): Promise<string[]> {
  const groups = new Set<string>()
  for (const { address } of await cluster.readableBrokersOf(topic))
    for (const group of await groupsOfTopic(cluster, address, topic)) groups.add(group)
  return [...groups].toSorted()
}
