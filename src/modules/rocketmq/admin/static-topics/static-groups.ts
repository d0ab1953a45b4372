import { groupsOfBroker } from '../../../../admin/cluster/broker-tables.ts'
import type { Cluster } from '../../../../admin/cluster/cluster.ts'
import { attributeChanges } from '../../../../admin/cluster-file/file-entries.ts'
import { groupsOfTopic } from '../../../../admin/groups/topic-groups.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { lastMappingItem } from '../../../../protocol/model/queue-mapping.ts'
import {
  encodeSubscriptionGroupConfig,
  type SubscriptionGroupConfig,
  subscriptionGroupConfig,
} from '../../../../protocol/model/subscription-group-config.ts'
import type { StaticTopicLayout } from './static-layout.ts'

/**
 * Copies a topic's consumer groups to the brokers that receive its queues. Also replaces a group with default settings,
 * because consumers create one on each broker of the route.
 * @returns sentences about settings that were copied, or that differ
 */
export async function copyGroups(
  cluster: Cluster,
  layout: StaticTopicLayout,
  targets: readonly string[],
): Promise<string[]> {
  const groups = await groupConfigsOf(cluster, layout)
  const notes: string[] = []
  for (const broker of targets) {
    const { address } = await cluster.firstMaster({ broker })
    const known = await groupsOfBroker(cluster, address)
    for (const [name, config] of groups) {
      const own = known.get(name)
      if (own && (isSame(own, config) || isDefault(config))) continue
      if (own && !isDefault(own)) {
        notes.push(`Group ${name} keeps its other settings on ${broker}: see ternmq group config ${name}.`)
        continue
      }
      const attributes = attributeChanges(undefined, Object.fromEntries(config.attributes))
      const body = encodeSubscriptionGroupConfig({ ...config, attributes })
      await cluster.broker(address, RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, {}, body)
      if (!isDefault(config)) notes.push(`Copied the settings of group ${name} to ${broker}.`)
    }
  }
  return notes
}

/** Returns the topic's groups from the brokers that now have its queues. The first non-default settings win. */
async function groupConfigsOf(
  cluster: Cluster,
  { queues, topic }: StaticTopicLayout,
): Promise<Map<string, SubscriptionGroupConfig>> {
  const groups = new Map<string, SubscriptionGroupConfig>()
  for (const broker of new Set([...queues.values()].map((segments) => lastMappingItem(segments).bname))) {
    const { address } = await cluster.firstMaster({ broker })
    const names = await groupsOfTopic(cluster, address, topic)
    const configs = await groupsOfBroker(cluster, address)
    for (const name of names) {
      const [first, config] = [groups.get(name), configs.get(name)]
      if (config && (!first || isDefault(first))) groups.set(name, config)
    }
  }
  return groups
}

function isDefault(config: SubscriptionGroupConfig): boolean {
  return isSame(config, subscriptionGroupConfig(config.groupName))
}

function isSame(one: SubscriptionGroupConfig, other: SubscriptionGroupConfig): boolean {
  return encodeSubscriptionGroupConfig(one).equals(encodeSubscriptionGroupConfig(other))
}
