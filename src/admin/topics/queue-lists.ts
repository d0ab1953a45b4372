import { ClientError } from '../../client/client-error.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import type { TopicConfig } from '../../protocol/model/topic-config.ts'
import type { BrokerAddress, Cluster } from '../cluster/cluster.ts'
import { mapTogether } from '../cluster/many-requests.ts'
import { sharedQueuesAt } from '../cluster/scoped-cluster.ts'

/** Namespace of the fixed queue lists at NameServers. */
export const ORDER_NAMESPACE = 'ORDER_TOPIC_CONFIG'

/** A topic with `order`, as a command has written it to one broker. */
export interface OrderedTopic {
  readonly topic: string
  readonly brokerName: string
  /** Set if a catalogue may have chosen other brokers. */
  readonly address?: string
  readonly queues: number
  readonly wasOrdered: boolean
}

/** @param known the topics of the broker before the change */
export function orderedTopics(
  { address, brokerName }: BrokerAddress,
  configs: readonly TopicConfig[],
  known: ReadonlyMap<string, TopicConfig>,
): OrderedTopic[] {
  return configs
    .filter(({ order, writeQueueNums }) => order && writeQueueNums > 0)
    .map(({ topicName: topic, writeQueueNums: queues }) => {
      return { topic, brokerName, address, queues, wasOrdered: known.get(topic)?.order === true }
    })
}

/** The fixed queue list of a topic. Undefined if it has none. */
export function queueListOf(cluster: Cluster, topic: string): Promise<string | undefined> {
  return namesrvValueOf(cluster, { namespace: ORDER_NAMESPACE, key: topic })
}

/** The value of a key at a NameServer. Undefined if it has none. */
export async function namesrvValueOf(
  cluster: Cluster,
  fields: { readonly namespace: string; readonly key: string },
): Promise<string | undefined> {
  try {
    return (await cluster.namesrv(RequestCode.GET_KV_CONFIG, fields)).extFields.value
  } catch (error) {
    if (error instanceof ClientError && error.code === 'notFound') return undefined
    throw error
  }
}

/** @param parts one per broker */
export async function putQueueList(
  cluster: Cluster,
  topic: string,
  parts: readonly OrderedTopic[],
): Promise<void> {
  const value = (await listItems(cluster, parts)).join(';')
  await cluster.eachNamesrv(RequestCode.PUT_KV_CONFIG, { namespace: ORDER_NAMESPACE, key: topic, value })
}

/**
 * Gives topics that have become ordered a fixed queue list. An existing list stays, as another one
 * moves keys to other queues.
 * @returns notes about lists that no longer fit
 */
export async function keepQueueLists(cluster: Cluster, all: readonly OrderedTopic[]): Promise<string[]> {
  const byTopic = new Map<string, OrderedTopic[]>()
  for (const part of all) byTopic.set(part.topic, [...(byTopic.get(part.topic) ?? []), part])
  const notes = await mapTogether([...byTopic], async ([topic, parts]) => {
    try {
      const list = await queueListOf(cluster, topic)
      if (list === undefined) {
        if (!parts.some(({ wasOrdered }) => wasOrdered)) await putQueueList(cluster, topic, parts)
      } else if ((await listItems(cluster, parts)).some((item) => !list.split(';').includes(item)))
        return [
          `The fixed queue list of ${topic} is still ${list}. To renew it, which moves keys to other queues: ternmq topic create ${topic} --order true`,
        ]
      return []
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      return [`The fixed queue list of ${topic} was left as it is: ${error.message}`]
    }
  })
  return notes.flat()
}

/** `broker-a:4`, also for a broker that was chosen by its address. A catalogue knows where it has placed the topic. */
async function listItems(cluster: Cluster, parts: readonly OrderedTopic[]): Promise<string[]> {
  const brokers = parts.some(({ brokerName }) => brokerName.includes(':')) ? await cluster.brokers() : []
  const items = await mapTogether(parts, async ({ address, brokerName, queues, topic }) => {
    const name = brokers.find((each) => each.address === brokerName)?.brokerName ?? brokerName
    return (address && (await sharedQueuesAt(cluster, address, topic))) || [`${name}:${queues}`]
  })
  return [...new Set(items.flat())]
}
