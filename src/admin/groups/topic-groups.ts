import { decodeGroupList } from '../../protocol/body/topic-list.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import type { Cluster } from '../cluster/cluster.ts'

/** The groups that have offsets in a topic on a broker, or subscribe to it there. */
export async function groupsOfTopic(cluster: Cluster, address: string, topic: string): Promise<string[]> {
  return decodeGroupList(
    (await cluster.broker(address, RequestCode.QUERY_TOPIC_CONSUME_BY_WHO, { topic })).body,
  )
}
