import { ClientError } from '../../client/client-error.ts'
import { PENDING_COUNT_MAX } from '../../protocol/body/pending-messages.ts'
import { KAFKA_REFUSED_INFO } from '../../protocol/model/port-facts.ts'
import { routedQueues } from '../../protocol/model/queue-mapping.ts'
import type { BrokerAddress, Cluster } from '../cluster/cluster.ts'
import { counted, spanText } from '../output/rows.ts'
import { shellWord } from '../output/shell-words.ts'
import { CONSUMERS_WAIT, SEE_PENDING } from '../queues/held-queues.ts'
import { kafkaTransactionsAt } from '../queues/kafka-transactions.ts'
import { servesKafka } from '../topics/kafka-topics.ts'
import { routeOf } from '../topics/topic-part.ts'
import type { InformedBroker } from './port-checks.ts'
import type { Report } from './report.ts'

/** Kafka's default of transaction.timeout.ms. */
const USUAL_TRANSACTION_MS_MAX = 60_000

/** Reports the topics that a broker refuses to Kafka clients. */
export async function checkKafkaTopics(
  cluster: Cluster,
  { brokerName, info }: InformedBroker,
  report: Report,
): Promise<void> {
  for (const topic of info.get(KAFKA_REFUSED_INFO)?.split(' ') ?? [])
    if (topic !== '') await checkRefused(cluster, brokerName, topic, report)
}

/** Reports the oldest open transaction of a master, if it has any. They outlast the port for Kafka clients. */
export async function checkKafkaTransactions(
  cluster: Cluster,
  { address, brokerName }: BrokerAddress,
  report: Report,
): Promise<void> {
  const { entries } = await kafkaTransactionsAt(cluster, address, { maxNum: PENDING_COUNT_MAX })
  const [oldest] = entries
  if (!oldest) return
  const { ageMs, offset, queueId, timeoutMs, topic, transactionalId } = oldest
  const queues = counted(new Set(entries.map((each) => `${each.topic} ${each.queueId}`)).size, 'queue')
  const what = `Kafka transactions of ${brokerName}`
  const finding = `are open in ${entries.length < PENDING_COUNT_MAX ? '' : 'at least '}${queues}, the oldest for ${spanText(ageMs)} at offset ${offset} in queue ${queueId} of ${topic}. ${CONSUMERS_WAIT} See ${SEE_PENDING}`
  if (ageMs <= USUAL_TRANSACTION_MS_MAX) return report(what, finding)
  const todo =
    transactionalId === undefined || timeoutMs === undefined
      ? 'check its producer'
      : `check its producer, or wait for its timeout of ${spanText(timeoutMs)}. To abort it now, use kafka-transactions.sh forceTerminateTransaction --transactionalId ${shellWord(transactionalId)}`
  report(what, finding, todo)
}

/** Reports nothing for a topic that has been repaired or deleted since. */
async function checkRefused(cluster: Cluster, own: string, topic: string, report: Report): Promise<void> {
  const route = await routeOf(cluster, topic)
  const what = `topic ${topic} for Kafka clients`
  const others = route?.queueDatas.map(({ brokerName }) => brokerName).filter((name) => name !== own) ?? []
  if (routedQueues(topic, route?.topicQueueMappingByBroker).length > 0)
    report(what, 'is refused, because it is static', `use an ordinary topic on ${own} alone`)
  else if (others.length > 0)
    report(
      what,
      `is refused by ${own}, because it has queues on ${others.join(', ')}`,
      await remedyForSpread(cluster, topic, own, others),
    )
}

/** Never proposes to delete a topic that Kafka clients can use at another broker. */
async function remedyForSpread(
  cluster: Cluster,
  topic: string,
  own: string,
  routed: readonly string[],
): Promise<string> {
  const others: string[] = []
  for (const name of routed) if (await mayHaveTopic(cluster, name, topic)) others.push(name)
  const isHere = await mayHaveTopic(cluster, own, topic)
  const deletion = `ternmq topic delete ${shellWord(topic)}`
  if (others.length === 0)
    return `these queues are deleted, but the route still has them. ${isHere ? 'Restart the NameServers one after the other' : `Remove it with ${deletion}`}`
  const alone = `use a topic that only ${own} has`
  const only =
    !isHere &&
    others.length === 1 &&
    (await cluster.brokers()).find(({ brokerName }) => brokerName === others[0])
  if (only && (await servesKafka(cluster, only)))
    return `connect its Kafka clients to the kafkaListenPort of ${only.brokerName}, or ${alone}`
  const commands = others.map((name) => `${deletion} --broker ${shellWord(name)}`)
  return `${alone}, or let consumers read the messages of the others, and delete it there: ${commands.join('; ')}`
}

/** True also if the broker does not tell. Other checks report why. */
async function mayHaveTopic(cluster: Cluster, broker: string, topic: string): Promise<boolean> {
  try {
    return (await cluster.topicConfig((await cluster.firstMaster({ broker })).address, topic)) !== undefined
  } catch (error) {
    if (error instanceof ClientError) return true
    throw error
  }
}
