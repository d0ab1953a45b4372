import { ClientError } from '../../client/client-error.ts'
import { PENDING_COUNT_MAX } from '../../protocol/body/pending-messages.ts'
import { parseJavaProperties } from '../../protocol/bytes/java-properties.ts'
import { encodeKafkaProbe } from '../../protocol/bytes/kafka-probe.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { KAFKA_ADDRESS_INFO, KAFKA_MARKS_INFO, KAFKA_REFUSED_INFO } from '../../protocol/model/port-facts.ts'
import { routedQueues } from '../../protocol/model/queue-mapping.ts'
import type { BrokerAddress, Cluster } from '../cluster/cluster.ts'
import { counted, spanText } from '../output/rows.ts'
import { shellWord } from '../output/shell-words.ts'
import { CONSUMERS_WAIT, SEE_PENDING } from '../queues/held-queues.ts'
import { kafkaTransactionsAt } from '../queues/kafka-transactions.ts'
import { servesKafka } from '../topics/kafka-topics.ts'
import { routeOf } from '../topics/topic-part.ts'
import type { VerbContext } from '../verb.ts'
import { directAddressOf } from './address-checks.ts'
import type { InformedBroker } from './grpc-checks.ts'
import { firstProblemAt, NOT_THIS_BROKER, type ProbedPort, problemAt, remedyFor, withTls } from './probe.ts'
import { OUTSIDE_ONLY, type Report, untestedText } from './report.ts'

/** Kafka's default of transaction.timeout.ms. */
const USUAL_TRANSACTION_MS_MAX = 60_000

/**
 * Reports the port of a broker for Kafka clients, if it has one, and the topics that it refuses to them.
 * @param name with its id, if it is not the master
 */
export async function checkKafka(
  context: VerbContext,
  broker: InformedBroker,
  name: string,
  report: Report,
): Promise<void> {
  const address = broker.info.get(KAFKA_ADDRESS_INFO)
  if (address === undefined) return
  const port = { broker: broker.address, address, setting: 'advertisedKafkaAddress' }
  await checkPort(context, { ...port, marksKey: KAFKA_MARKS_INFO, encode: encodeKafkaProbe }, name, report)
  for (const topic of broker.info.get(KAFKA_REFUSED_INFO)?.split(' ') ?? [])
    if (topic !== '') await checkRefused(context.cluster, broker.brokerName, topic, report)
}

/** A broker without the port cannot serve Kafka clients when it takes over. */
export function checkKafkaEverywhere(brokers: readonly InformedBroker[], report: Report): void {
  const served = brokers.filter(({ info }) => info.has(KAFKA_ADDRESS_INFO))
  for (const { address, brokerName, info } of brokers)
    if (!info.has(KAFKA_ADDRESS_INFO) && served.some((each) => each.brokerName === brokerName))
      report(
        `Kafka of ${brokerName}`,
        `${address} has no port for Kafka clients, so they cannot work while it is the master or leader`,
        'set kafkaListenPort on all brokers of this name, and restart those that you change',
      )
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

async function checkPort(
  context: VerbContext,
  port: ProbedPort,
  name: string,
  report: Report,
): Promise<void> {
  const { cluster } = context
  const [what, gets] = [`Kafka of ${name}`, `Kafka clients get ${port.address}`]
  let problem = await firstProblemAt(context, port)
  if (problem === NOT_THIS_BROKER && (await enforcesTls(cluster, port.broker))) {
    const secured = withTls(context)
    if (!secured) {
      const finding = `not tested: ${gets}, which connects from here, but it is not known who answers`
      return report(what, finding, 'TLS is enforced: run ternmq doctor with TERNMQ_TLS', 'skipped')
    }
    problem = await problemAt(secured, port)
  }
  const direct = directAddressOf(cluster, port.broker)
  if (problem === undefined) report(what, `${gets}, which connects from here and leads to this broker`)
  else if (direct !== undefined) report(what, untestedText(gets, problem, direct), OUTSIDE_ONLY)
  else report(what, `${gets}, which ${problem}`, remedyFor(cluster, port, problem))
}

async function enforcesTls(cluster: Cluster, address: string): Promise<boolean> {
  const { body } = await cluster.broker(address, RequestCode.GET_BROKER_CONFIG)
  return parseJavaProperties(body.toString()).get('tlsServerMode') === 'enforcing'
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
