import { shellWord } from '../../base/written/shell-word.ts'
import { ClientError } from '../../client/client-error.ts'
import { PARTLY_READ_INFO } from '../../protocol/body/cluster-info.ts'
import type { PortChecks } from '../../protocol/model/port-checks.ts'
import { routedQueues } from '../../protocol/model/queue-mapping.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { describePartitionsAt } from '../cluster/topic-partitions.ts'
import { routeOf } from '../topics/topic-part.ts'
import type { VerbContext } from '../verb.ts'
import type { BrokerWithInfo } from './port-checks.ts'
import type { Report } from './report.ts'

const JOIN_CATALOGUE_ADVICE =
  'run ternmq cluster upgrade, which gives all groups one catalogue (without users, first with --broker on the machine of each leader)'

interface Refusal {
  readonly topic: string
  /** The name of the broker that refuses the topic. */
  readonly own: string
  readonly address: string
  readonly checks: PortChecks
  readonly portSetting: string
}

/** Reports the topics that a broker refuses to the clients of a protocol. */
export async function checkRefusedTopics(
  context: VerbContext,
  { address, brokerName: own, info }: BrokerWithInfo,
  report: Report,
): Promise<void> {
  for (const topic of info.get(PARTLY_READ_INFO)?.split(' ') ?? [])
    report(
      `topic ${topic} for subscribers of MQTT, AMQP, JMS and STOMP`,
      `has queues outside the catalogue of ${own}. New subscribers are refused, and earlier ones miss those messages`,
      `${JOIN_CATALOGUE_ADVICE}. ${singleBrokerAdvice(own)}`,
    )
  for (const { checks } of context.dialects.all) {
    if (!checks?.refusedTopics) continue
    const { key, portSetting } = checks.refusedTopics
    for (const topic of info.get(key)?.split(' ') ?? [])
      if (topic !== '') await checkRefusedTopic(context, { address, topic, own, checks, portSetting }, report)
  }
}

/** Reports a topic that a broker refuses to a protocol's clients, unless it has since been repaired or deleted. */
async function checkRefusedTopic(context: VerbContext, refusal: Refusal, report: Report): Promise<void> {
  const { address, checks, own, topic } = refusal
  const route = await routeOf(context.cluster, topic)
  const what = `topic ${topic} for ${checks.clients}`
  const shared = await describePartitionsAt(context.cluster, address, topic)
  const inside = shared?.groups ?? [own]
  const others =
    route?.queueDatas.map(({ brokerName }) => brokerName).filter((name) => !inside.includes(name)) ?? []
  if (routedQueues(topic, route?.topicQueueMappingByBroker).length > 0)
    report(what, 'is refused, because it is static', `use an ordinary topic on ${own} alone`)
  else if (others.length > 0)
    report(
      what,
      `is refused by ${own}, because it has queues on ${others.join(', ')}`,
      await remedyForSpread(context, refusal, others),
    )
}

/** Advice for a topic spread over several brokers. Never suggests deleting queues, which can hold messages. */
async function remedyForSpread(
  { cluster, dialects }: VerbContext,
  { checks, own, portSetting, topic }: Refusal,
  routed: readonly string[],
): Promise<string> {
  const others: string[] = []
  for (const name of routed) if (await mayHaveTopic(cluster, name, topic)) others.push(name)
  const isHere = await mayHaveTopic(cluster, own, topic)
  const deletion = `ternmq topic delete ${shellWord(topic)}`
  if (others.length === 0)
    return `these queues are deleted, but the route still has them. ${isHere ? 'Restart the NameServers one after the other' : `Remove it with ${deletion}`}`
  const only =
    !isHere &&
    others.length === 1 &&
    (await cluster.brokers()).find(({ brokerName }) => brokerName === others[0])
  if (only && (await dialects.enabledDialectsAt(only.address)).some((each) => each.checks === checks))
    return `connect its ${checks.clients} to the ${portSetting} of ${only.brokerName}, or ${JOIN_CATALOGUE_ADVICE}`
  return `set ${portSetting} at ${others.join(', ')}, and ${JOIN_CATALOGUE_ADVICE}. ${singleBrokerAdvice(own)}`
}

function singleBrokerAdvice(own: string): string {
  return `RocketMQ brokers cannot join: beside them, use a topic that only ${own} has`
}

/** Whether a broker has a topic. Also true if the broker does not answer; other checks report why. */
async function mayHaveTopic(cluster: Cluster, broker: string, topic: string): Promise<boolean> {
  try {
    return (await cluster.topicConfig((await cluster.firstMaster({ broker })).address, topic)) !== undefined
  } catch (error) {
    if (error instanceof ClientError) return true
    throw error
  }
}
