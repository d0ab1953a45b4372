import { ClientError } from '../../client/client-error.ts'
import { PartitionMap } from '../../protocol/catalogue/partition-map.ts'
import { readPartitionRange } from '../../protocol/catalogue/topics.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { JsonFields } from '../../protocol/json/json-fields.ts'
import { allowMissingTopic, type Cluster, isForbidden } from './cluster.ts'
import { isUnsupportedRequest } from './unsupported-request.ts'

/** The partitions of a topic as Kafka clients see them. */
export interface TopicPartitions {
  readonly map: PartitionMap
  /** The broker groups that Kafka clients can reach. */
  readonly groups: readonly string[]
  /** Whether Kafka clients have used the topic, which fixes its partition numbers. */
  readonly isPinned: boolean
}

/** Fetches a topic's Kafka partitions. Undefined if Kafka clients cannot use it here, or the broker does not say. */
export async function partitionsAt(
  cluster: Cluster,
  address: string,
  topic: string,
): Promise<TopicPartitions | undefined> {
  const found = await describePartitionsAt(cluster, address, topic)
  return found?.map.groups.every((group) => found.groups.includes(group)) ? found : undefined
}

/** Fetches a topic's partition map. Undefined unless Kafka clients already depend on its partition numbers. */
export async function pinnedPartitionsAt(
  cluster: Cluster,
  address: string,
  topic: string,
): Promise<PartitionMap | undefined> {
  const found = await partitionsAt(cluster, address, topic)
  return found?.isPinned ? found.map : undefined
}

/** Fetches a topic's Kafka partitions from one broker, even if the topic has queues on other broker groups. */
export async function describePartitionsAt(
  cluster: Cluster,
  address: string,
  topic: string,
): Promise<TopicPartitions | undefined> {
  const response = await cluster
    .broker(address, RequestCode.TERN_GET_PARTITIONS, { topic })
    .catch(ignoreRefusal)
  if (!response?.body.length) return undefined
  const fields = JsonFields.ofBody(response.body, 'partitions')
  return {
    map: new PartitionMap(fields.objects('runs', readPartitionRange)),
    groups: fields.texts('groups'),
    isPinned: fields.flag('isPinned'),
  }
}

/**
 * Fetches a topic's partitions from the first broker that answers. Undefined if partition n is queue n of one broker.
 * @throws ClientError if no broker answers, because a guess would move keys to other partitions
 */
export async function spreadPartitionsOf(
  cluster: Cluster,
  topic: string,
): Promise<TopicPartitions | undefined> {
  // A missing topic is no error, because the first send may create it.
  const brokers = (await cluster.client.admin.route(topic).catch(allowMissingTopic))?.brokerDatas ?? []
  let failure: ClientError | undefined
  for (const address of brokers.flatMap(({ brokerAddrs }) => [...brokerAddrs.values()]))
    try {
      const found = await partitionsAt(cluster, address, topic)
      return found && !isIdentityMapping(found.map) ? found : undefined
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      failure = error
    }
  if (failure) throw failure
  return undefined
}

/** Whether the mapping is trivial: partition n is queue n of a single broker group. */
export function isIdentityMapping({ groups, places }: PartitionMap): boolean {
  return groups.length <= 1 && places.every(({ queueId }, partition) => queueId === partition)
}

/** A `catch` handler that ignores a refused partition lookup: the broker is too old, RocketMQ, or denies the user. */
function ignoreRefusal(error: unknown): undefined {
  if (isUnsupportedRequest(error) || isForbidden(error)) return undefined
  throw error
}
