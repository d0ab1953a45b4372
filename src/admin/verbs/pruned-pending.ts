import { firstFew } from '../../base/written/first-few.ts'
import type { BrokerAddress, Cluster } from '../cluster/cluster.ts'
import { mapConcurrently } from '../cluster/many-requests.ts'
import type { BrokerPlan } from '../cluster-file/broker-plan.ts'
import { countText } from '../output/rows.ts'
import { pendingAt, pendingText } from '../reports/pending-text.ts'
import type { ClusterPlan } from './cluster-plan.ts'

/** Describes the pending messages of the topics, groups and queues that a plan would delete. Empty if there are none. */
export async function describePendingLoss(
  cluster: Cluster,
  { moduleChanges, plans }: ClusterPlan,
): Promise<string[]> {
  const others = moduleChanges.flatMap(({ messages, name, what }) =>
    messages ? `${countText(messages, 'message')} of ${what} ${name}` : [],
  )
  const topics = await pendingTextsOf(cluster, plans, 'topic')
  const groups = await pendingTextsOf(cluster, plans, 'group')
  if (topics.length + groups.length + others.length === 0) return []
  const kept = groups.length > 0 ? ['Popped messages and their retries stay if their topic stays.'] : []
  return [`Pending: ${[...firstFew(topics), ...firstFew(groups), ...firstFew(others)].join('; ')}.`, ...kept]
}

async function pendingTextsOf(
  cluster: Cluster,
  plans: readonly BrokerPlan[],
  kind: 'topic' | 'group',
): Promise<string[]> {
  const brokersByName = new Map<string, BrokerAddress[]>()
  for (const { broker, changes } of plans)
    for (const { change, name, what } of changes)
      if (change === 'delete' && what === kind)
        brokersByName.set(name, [...(brokersByName.get(name) ?? []), broker])
  const texts = await mapConcurrently([...brokersByName], async ([name, brokers]) => {
    const scope = kind === 'topic' ? { topic: name } : { group: name }
    const text = pendingText(await mapConcurrently(brokers, (broker) => pendingAt(cluster, broker, scope)))
    return text === '' ? [] : [`${text} of ${kind} ${name}`]
  })
  return texts.flat()
}
