import { ClientError } from '../../client/client-error.ts'
import {
  type BrokerAddress,
  type BrokerChoice,
  type Cluster,
  isUnreachableError,
  slavesWithoutMaster,
} from '../cluster/cluster.ts'
import { mapConcurrently } from '../cluster/many-requests.ts'
import { NothingDeletedError } from '../verb.ts'

/** Matches the message for a missing topic, because the same error code also reports missing queues. */
const NO_ROUTE = /not exist|no topic route/i

/**
 * NameServers know only the topics of registered brokers. So a topic seems not to exist while its
 * broker is down, or while its Raft group has no leader.
 * @returns an error with that cause if there is one, otherwise the given error
 */
export async function withCauseOfMissingTopic(cluster: Cluster, error: unknown): Promise<unknown> {
  const isMissing =
    error instanceof ClientError && error.code === 'topicNotExist' && NO_ROUTE.test(error.message)
  if (!isMissing || error instanceof NothingDeletedError) return error
  try {
    await cluster.masters()
    const names = slavesWithoutMaster(await cluster.brokers()).map(({ brokerName }) => brokerName)
    if (names.length === 0) return error
    return new ClientError(
      'notFound',
      `No running master has this topic. It may be on ${names.join(', ')}, without a master now: see ternmq broker replication.`,
    )
  } catch (cause) {
    const isCause = isUnreachableError(cause) || (cause instanceof ClientError && cause.code === 'notFound')
    return isCause ? cause : error
  }
}

/** Returns the selected masters that have a topic, or all selected masters if none has it. */
export async function mastersWithTopic(
  cluster: Cluster,
  where: BrokerChoice & { readonly topic: string },
): Promise<BrokerAddress[]> {
  const masters = await cluster.masters(where)
  if (masters.length < 2) return masters
  const configs = await mapConcurrently(masters, ({ address }) => cluster.topicConfig(address, where.topic))
  const having = masters.filter((_, index) => configs[index] !== undefined)
  return having.length > 0 ? having : masters
}

/** @throws ClientError topicNotExist, so that a misspelt name does not look like a topic without lag */
export async function topicMustExist(cluster: Cluster, topic: string, where: BrokerChoice): Promise<void> {
  for (const { address } of await cluster.readableBrokers(where))
    if (await cluster.topicConfig(address, topic)) return
  throw new ClientError('topicNotExist', `topic ${topic} does not exist on these brokers`)
}
