import { shellWord } from '../../base/written/shell-word.ts'
import { ClientError } from '../../client/client-error.ts'
import type { TopicRouteData } from '../../protocol/body/topic-route-data.ts'
import { routedQueues } from '../../protocol/model/queue-mapping.ts'
import { allowMissingTopic, type Cluster } from '../cluster/cluster.ts'
import { pause, type VerbContext } from '../verb.ts'
import { queueListOf } from './queue-lists.ts'

/** How long to wait for a deletion to show in the route. A broker reports it to its NameServers at once. */
const ROUTE_WAIT_MS_MAX = 3000
const POLL_MS = 100

/** One broker's part of a topic that is spread over several brokers. */
export interface TopicPart {
  readonly topic: string
  readonly brokerName: string
  /** The names of the other brokers in the topic's route. */
  readonly others: readonly string[]
  /** For an ordered topic, the list of all its brokers and queue counts that the NameServers store. */
  readonly queueList: string | undefined
}

/** Fetches a topic's route. Undefined if it has none. */
export function routeOf(cluster: Cluster, topic: string): Promise<TopicRouteData | undefined> {
  return cluster.client.admin.route(topic).catch(allowMissingTopic)
}

/**
 * Returns one broker's part of a topic, for deletion. Undefined if no other broker has the topic.
 * @param broker a name or an address
 * @throws ClientError invalidParameter if the topic is static
 */
export async function topicPartOf(
  cluster: Cluster,
  topic: string,
  broker: string,
): Promise<TopicPart | undefined> {
  const brokerName = (await cluster.brokers()).find(({ address }) => address === broker)?.brokerName ?? broker
  const route = await routeOf(cluster, topic)
  const others = route?.queueDatas.map((each) => each.brokerName).filter((name) => name !== brokerName) ?? []
  if (!route || others.length === 0) return undefined
  if (routedQueues(topic, route.topicQueueMappingByBroker).length > 0)
    throw new ClientError(
      'invalidParameter',
      `topic ${topic} is static, so it cannot be deleted on one broker. Leave out --broker to delete all of it`,
    )
  return { topic, brokerName, others, queueList: await queueListOf(cluster, topic) }
}

/** Returns notes on routes that still direct clients to the broker from which the topic was deleted. */
export async function staleRouteNotes(context: VerbContext, part: TopicPart): Promise<string[]> {
  const { brokerName, others, queueList, topic } = part
  const notes: string[] = []
  if (await staysInRoute(context, part))
    notes.push(
      `Its route still has ${brokerName}, as with RocketMQ's brokers and NameServers. Restart the NameServers one after the other.`,
    )
  const items = queueList?.split(';') ?? []
  const left = items.filter((item) => others.some((name) => item.startsWith(`${name}:`)))
  const method = left.length > 0 ? `put --value ${shellWord(left.join(';'))}` : 'delete'
  if (left.length < items.length)
    notes.push(
      `Its fixed queue list is still ${queueList}. To change it, which moves keys to other queues: ternmq topic order ${shellWord(topic)} --method ${method}`,
    )
  return notes
}

async function staysInRoute(context: VerbContext, { brokerName, topic }: TopicPart): Promise<boolean> {
  for (let waitedMs = 0; waitedMs < ROUTE_WAIT_MS_MAX; waitedMs += POLL_MS) {
    const route = await routeOf(context.cluster, topic)
    if (!route?.queueDatas.some((each) => each.brokerName === brokerName)) return false
    await pause(context, POLL_MS)
  }
  return true
}
