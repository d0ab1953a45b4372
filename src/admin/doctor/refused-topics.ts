import { ClientError } from '../../client/client-error.ts'
import type { PortChecks } from '../../protocol/model/port-checks.ts'
import { routedQueues } from '../../protocol/model/queue-mapping.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { describedAt } from '../cluster/topic-partitions.ts'
import { shellWord } from '../output/shell-words.ts'
import { routeOf } from '../topics/topic-part.ts'
import type { VerbContext } from '../verb.ts'
import type { InformedBroker } from './port-checks.ts'
import type { Report } from './report.ts'

interface Refusal {
  readonly topic: string
  /** The name of the broker that refuses it. */
  readonly own: string
  readonly address: string
  readonly checks: PortChecks
  readonly portSetting: string
}

/** Reports the topics that a broker refuses to the clients of a protocol. */
export async function checkRefusedTopics(
  context: VerbContext,
  { address, brokerName: own, info }: InformedBroker,
  report: Report,
): Promise<void> {
  for (const { checks } of context.dialects.all) {
    if (!checks?.refusedTopics) continue
    const { key, portSetting } = checks.refusedTopics
    for (const topic of info.get(key)?.split(' ') ?? [])
      if (topic !== '') await checkRefused(context, { address, topic, own, checks, portSetting }, report)
  }
}

/** Reports nothing for a topic that has been repaired or deleted since. */
async function checkRefused(context: VerbContext, refusal: Refusal, report: Report): Promise<void> {
  const { address, checks, own, portSetting, topic } = refusal
  const route = await routeOf(context.cluster, topic)
  const what = `topic ${topic} for ${checks.clients}`
  const shared = await describedAt(context.cluster, address, topic)
  const inside = shared?.groups ?? [own]
  const others =
    route?.queueDatas.map(({ brokerName }) => brokerName).filter((name) => !inside.includes(name)) ?? []
  const joining = others.every((name) => shared?.map.groups.includes(name))
    ? `set ${portSetting} there, and run ternmq cluster upgrade. Or `
    : ''
  if (routedQueues(topic, route?.topicQueueMappingByBroker).length > 0)
    report(what, 'is refused, because it is static', `use an ordinary topic on ${own} alone`)
  else if (others.length > 0)
    report(
      what,
      `is refused by ${own}, because it has queues on ${others.join(', ')}`,
      joining + (await remedyForSpread(context, refusal, others)),
    )
}

/** Never proposes to delete a topic that the clients can use at another broker. */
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
  const alone = `use a topic that only ${own} has`
  const only =
    !isHere &&
    others.length === 1 &&
    (await cluster.brokers()).find(({ brokerName }) => brokerName === others[0])
  if (only && (await dialects.servedAt(only.address)).some((each) => each.checks === checks))
    return `connect its ${checks.clients} to the ${portSetting} of ${only.brokerName}, or ${alone}`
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
