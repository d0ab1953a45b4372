import { ClientError } from '../../client/client-error.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import type { MessageExt } from '../../protocol/message/message-codec.ts'
import { decodeMappedTopic, logicalOffset, routedQueues } from '../../protocol/model/queue-mapping.ts'
import { staticNamesOf, topicAt } from '../cluster/broker-tables.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { mapConcurrently } from '../cluster/many-requests.ts'

/** Names of the static topics of these brokers. */
export async function staticTopicsAt(
  cluster: Cluster,
  brokers: readonly { readonly address: string }[],
): Promise<Set<string>> {
  const names = new Set<string>()
  for (const { address } of brokers) for (const name of await staticNamesOf(cluster, address)) names.add(name)
  return names
}

/** @throws ClientError invalidParameter if a queue count is given for a static topic */
export async function refuseStaticQueues(
  cluster: Cluster,
  brokers: readonly { readonly address: string }[],
  wanted: { readonly topic: string } & Record<'queues' | 'readQueues' | 'writeQueues', number | undefined>,
): Promise<void> {
  const { queues, readQueues, topic, writeQueues } = wanted
  if ((queues ?? readQueues ?? writeQueues) === undefined) return
  const found = await mapConcurrently(brokers, ({ address }) => topicAt(cluster, address, topic))
  if (found.some((each) => each?.isStatic))
    throw new ClientError(
      'invalidParameter',
      `topic ${topic} is static. Add queues with ternmq topic static ${topic} --queues <number>. Their number cannot be reduced`,
    )
}

/**
 * Returns a function that converts a stored message's queue and offset to those that clients see. They differ only in
 * static topics.
 * @throws ClientError topicNotExist
 */
export async function logicalPositions(
  cluster: Cluster,
  topic: string,
): Promise<(brokerName: string, message: MessageExt) => MessageExt> {
  const { topicQueueMappingByBroker } = await cluster.client.admin.route(topic)
  const isStatic = routedQueues(topic, topicQueueMappingByBroker).length > 0
  const mappings = await Promise.all(
    (isStatic ? await cluster.readableBrokersOf(topic) : []).map(async ({ address }) => {
      const { body } = await cluster.broker(address, RequestCode.GET_TOPIC_CONFIG, { topic, lo: true })
      return decodeMappedTopic(body).mapping
    }),
  )
  const segments = mappings
    .flatMap((mapping) => [...(mapping?.hostedQueues ?? [])])
    .flatMap(([id, ofQueue]) => ofQueue.map((segment) => ({ id, segment })))
  return (brokerName, message) => {
    const found = segments.find(
      ({ segment }) => segment.bname === brokerName && segment.queueId === message.queueId,
    )
    if (!found || message.topic !== topic) return message
    return { ...message, queueId: found.id, queueOffset: logicalOffset(found.segment, message.queueOffset) }
  }
}
