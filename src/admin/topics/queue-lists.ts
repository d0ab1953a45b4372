import { ClientError } from '../../client/client-error.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import type { TopicConfig } from '../../protocol/model/topic-config.ts'
import type { BrokerAddress, Cluster } from '../cluster/cluster.ts'
import { mapConcurrently } from '../cluster/many-requests.ts'
import { sharedQueuesAt } from '../cluster/scoped-cluster.ts'

/** The NameServer key-value namespace for the fixed queue lists of ordered topics. */
export const ORDER_NAMESPACE = 'ORDER_TOPIC_CONFIG'

/** An ordered topic that a command has written to one broker. */
export interface OrderedTopic {
  readonly topic: string
  readonly brokerName: string
  /** The broker's address. Set if the topic's queues must be looked up there, as a catalogue may have placed them. */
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

/** Fetches the fixed list of brokers and queue counts that NameServers store for an ordered topic, if any. */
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

/** Writes an ordered topic's fixed queue list to the NameServers. `parts` has one entry per broker. */
export async function putQueueList(
  cluster: Cluster,
  topic: string,
  parts: readonly OrderedTopic[],
): Promise<void> {
  const value = (await listItems(cluster, parts)).join(';')
  await cluster.eachNamesrv(RequestCode.PUT_KV_CONFIG, { namespace: ORDER_NAMESPACE, key: topic, value })
}

/**
 * Creates a fixed queue list for topics that have become ordered. An existing list stays, as a new one would move keys
 * to other queues.
 * @returns notes about lists that no longer match their topic
 */
export async function ensureQueueLists(cluster: Cluster, all: readonly OrderedTopic[]): Promise<string[]> {
  const byTopic = new Map<string, OrderedTopic[]>()
  for (const part of all) byTopic.set(part.topic, [...(byTopic.get(part.topic) ?? []), part])
  const notes = await mapConcurrently([...byTopic], async ([topic, parts]) => {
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

/** Builds an ordered topic's queue list as items such as `broker-a:4`, looking up broker names where needed. */
async function listItems(cluster: Cluster, parts: readonly OrderedTopic[]): Promise<string[]> {
  const brokers = parts.some(({ brokerName }) => brokerName.includes(':')) ? await cluster.brokers() : []
  const items = await mapConcurrently(parts, async ({ address, brokerName, queues, topic }) => {
    const name = brokers.find((each) => each.address === brokerName)?.brokerName ?? brokerName
    return (address && (await sharedQueuesAt(cluster, address, topic))) || [`${name}:${queues}`]
  })
  return [...new Set(items.flat())]
}
