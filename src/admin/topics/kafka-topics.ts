import { ClientError } from '../../client/client-error.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { decodeKafkaNodes } from '../../protocol/peer/kafka-nodes.ts'
import type { BrokerAddress, BrokerChoice, Cluster } from '../cluster/cluster.ts'

/** Where a topic is created or changed. */
interface Places {
  readonly masters: BrokerAddress[]
  readonly notes: string[]
}

/**
 * The selected masters. But Kafka clients cannot use a topic that is on several brokers. So one that they can use now
 * stays on its broker, unless the user names a cluster or a broker.
 */
export async function mastersForTopic(
  cluster: Cluster,
  input: BrokerChoice & { readonly topic: string },
): Promise<Places> {
  const { topic } = input
  const masters = await cluster.masters(input)
  if (masters.length < 2) return { masters, notes: [] }
  const having: BrokerAddress[] = []
  for (const master of masters)
    if (having.length < 2 && (await cluster.topicConfig(master.address, topic))) having.push(master)
  const [only, second] = having
  if (!only || second || !(await servesKafka(cluster, only))) return { masters, notes: [] }
  if (input.cluster !== undefined)
    return { masters, notes: ['Kafka clients can no longer use it, because it is on several brokers.'] }
  const note = `It stays on ${only.brokerName} alone, because Kafka clients could not use it otherwise. To put it on all brokers, add --cluster ${only.cluster}.`
  return { masters: [only], notes: [note] }
}

/** False also for a broker that does not know the request, or refuses it. */
export async function servesKafka(cluster: Cluster, { address }: BrokerAddress): Promise<boolean> {
  try {
    return decodeKafkaNodes((await cluster.broker(address, RequestCode.TERN_GET_KAFKA_NODES)).body).ownId >= 0
  } catch (error) {
    if (error instanceof ClientError) return false
    throw error
  }
}
