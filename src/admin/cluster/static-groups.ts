import { decodeGroupList } from '../../protocol/body/topic-list.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { encodeSubscriptionGroupConfig } from '../../protocol/model/subscription-group-config.ts'
import type { Cluster } from './cluster.ts'
import { groupsOfBroker } from './group-progress.ts'

/**
 * Gives the brokers to which queues move the groups of a topic that they lack. They would otherwise create
 * them with default settings.
 */
export async function copyGroups(cluster: Cluster, topic: string, targets: readonly string[]): Promise<void> {
  const sources = await cluster.mastersOf(topic)
  for (const broker of targets) {
    const { address } = await cluster.firstMaster({ broker })
    const known = new Set((await groupsOfBroker(cluster, address)).keys())
    for (const source of sources) {
      const { body } = await cluster.broker(source.address, RequestCode.QUERY_TOPIC_CONSUME_BY_WHO, { topic })
      const configs = await groupsOfBroker(cluster, source.address)
      for (const name of decodeGroupList(body)) {
        const config = configs.get(name)
        if (!config || known.has(name)) continue
        known.add(name)
        // in a request, these are changes
        const attributes = new Map([...config.attributes].map(([key, value]) => [`+${key}`, value]))
        const copy = encodeSubscriptionGroupConfig({ ...config, attributes })
        await cluster.broker(address, RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, {}, copy)
      }
    }
  }
}
