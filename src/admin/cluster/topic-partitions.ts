import { ClientError } from '../../client/client-error.ts'
import { PartitionMap } from '../../protocol/catalogue/partition-map.ts'
import { readRun } from '../../protocol/catalogue/topics.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { JsonFields } from '../../protocol/json/json-fields.ts'
import { allowMissingTopic, type Cluster, isForbidden } from './cluster.ts'
import { isLacking } from './lacking-request.ts'

/** How Kafka's clients see a topic of a catalogue. */
export interface TopicPartitions {
  readonly map: PartitionMap
  /** The groups that they can reach. */
  readonly groups: readonly string[]
  /** Whether they have used it. */
  readonly isPinned: boolean
}

/** Undefined if they cannot use the topic at this broker, or the broker does not tell. */
export async function partitionsAt(
  cluster: Cluster,
  address: string,
  topic: string,
): Promise<TopicPartitions | undefined> {
  const found = await describedAt(cluster, address, topic)
  return found?.map.groups.every((group) => found.groups.includes(group)) ? found : undefined
}

/** Undefined unless Kafka's clients depend on the numbers. */
export async function pinnedAt(
  cluster: Cluster,
  address: string,
  topic: string,
): Promise<PartitionMap | undefined> {
  const found = await partitionsAt(cluster, address, topic)
  return found?.isPinned ? found.map : undefined
}

/** Like `partitionsAt`, also for a topic with queues on other groups. */
export async function describedAt(
  cluster: Cluster,
  address: string,
  topic: string,
): Promise<TopicPartitions | undefined> {
  const response = await cluster
    .broker(address, RequestCode.TERN_GET_PARTITIONS, { topic })
    .catch(unsupported)
  if (!response?.body.length) return undefined
  const fields = JsonFields.ofBody(response.body, 'partitions')
  return {
    map: new PartitionMap(fields.objects('runs', readRun)),
    groups: fields.texts('groups'),
    isPinned: fields.flag('isPinned'),
  }
}

/**
 * Asks the first broker of a topic that tells. Undefined also if partition n is queue n of one broker.
 * @throws ClientError if none tells, because a guess would move keys
 */
export async function spreadPartitionsOf(
  cluster: Cluster,
  topic: string,
): Promise<TopicPartitions | undefined> {
  // the first send may create the topic
  const brokers = (await cluster.client.admin.route(topic).catch(allowMissingTopic))?.brokerDatas ?? []
  let failure: ClientError | undefined
  for (const address of brokers.flatMap(({ brokerAddrs }) => [...brokerAddrs.values()]))
    try {
      const found = await partitionsAt(cluster, address, topic)
      return found && !isPlain(found.map) ? found : undefined
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      failure = error
    }
  if (failure) throw failure
  return undefined
}

/** Whether partition n is queue n of one group. */
export function isPlain({ groups, places }: PartitionMap): boolean {
  return groups.length <= 1 && places.every(({ queueId }, partition) => queueId === partition)
}

/** RocketMQ and TernMQ before 0.12.0 refuse the request. A user whom a broker denies it cannot use the topic there. */
function unsupported(error: unknown): undefined {
  if (isLacking(error) || isForbidden(error)) return undefined
  throw error
}
