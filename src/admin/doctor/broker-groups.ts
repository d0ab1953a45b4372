import { pushAll } from '../../base/lists.ts'
import type { ConsumeStats } from '../../protocol/body/consume-stats.ts'
import type { ConsumerConnection } from '../../protocol/body/consumer-connection.ts'
import { type TierInfo, tierInfoOf } from '../../protocol/body/tier-reports.ts'
import { parseJavaProperties } from '../../protocol/bytes/java-properties.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { isSystemGroup } from '../../protocol/model/names.ts'
import type { BrokerAddress, Cluster } from '../cluster/cluster.ts'
import { mapConcurrently } from '../cluster/many-requests.ts'
import { runtimeInfo } from '../cluster/runtime-info.ts'
import { progressPagesAt } from '../groups/broker-progress.ts'
import { consumersIfAny } from '../groups/group-progress.ts'

/** Unread messages of a group in a topic, at one broker. */
export interface Backlog {
  readonly group: string
  readonly topic: string
  readonly lag: number
  /** Sum of the group's committed offsets, which rises while the group consumes. */
  readonly position: number
}

/** The consumer groups of a broker, without its system groups. */
export interface BrokerWithGroups extends BrokerAddress {
  readonly config: ReadonlyMap<string, string>
  readonly tier: TierInfo | undefined
  readonly names: readonly string[]
  /** The connected members of each consumer group that has any. */
  readonly consumers: ReadonlyMap<string, ConsumerConnection>
  readonly backlogs: readonly Backlog[]
}

/** @throws ClientError */
export async function groupsAt(cluster: Cluster, broker: BrokerAddress): Promise<BrokerWithGroups> {
  const { address } = broker
  const { body } = await cluster.broker(address, RequestCode.GET_BROKER_CONFIG)
  const { backlogs, names } = await backlogsAt(cluster, address)
  const found = await mapConcurrently(names, async (name) => {
    const consumers = await consumersIfAny(cluster, name, address)
    return consumers ? [[name, consumers] as const] : []
  })
  const config = parseJavaProperties(body.toString())
  const tier = config.get('tieredStoreUrl') ? tierInfoOf(await runtimeInfo(cluster, address)) : undefined
  return { ...broker, config, tier, names, backlogs, consumers: new Map(found.flat()) }
}

/** @throws ClientError */
export async function backlogsAt(
  cluster: Cluster,
  address: string,
): Promise<Pick<BrokerWithGroups, 'backlogs' | 'names'>> {
  const names = new Set<string>()
  const backlogs: Backlog[] = []
  for await (const { consumeStats } of progressPagesAt(cluster, address, false)) {
    for (const [group, ofTopics] of consumeStats) {
      if (isSystemGroup(group)) continue
      names.add(group)
      pushAll(
        backlogs,
        ofTopics.map((stats) => backlogOf(group, stats)).filter(({ lag }) => lag > 0),
      )
    }
  }
  return { backlogs, names: [...names] }
}

function backlogOf(group: string, { offsetTable }: ConsumeStats): Backlog {
  const backlog = { group, topic: '', lag: 0, position: 0 }
  for (const [{ topic }, { brokerOffset, consumerOffset }] of offsetTable) {
    backlog.topic = topic
    backlog.lag += Math.max(brokerOffset - consumerOffset, 0)
    backlog.position += consumerOffset
  }
  return backlog
}
