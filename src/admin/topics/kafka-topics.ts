import type { BrokerAddress, BrokerChoice } from '../cluster/cluster.ts'
import { sharedQueuesAt } from '../cluster/scoped-cluster.ts'
import { partitionsAt } from '../cluster/topic-partitions.ts'
import type { VerbContext } from '../verb.ts'

/** The masters on which to create or change a topic, with notes for the user. */
interface TopicPlacement {
  readonly masters: BrokerAddress[]
  readonly notes: string[]
}

/**
 * Chooses the masters for a topic. Some Kafka clients cannot use a topic that spans brokers, so a topic that they can
 * use now stays on its broker, unless the user asks to spread it.
 */
export async function mastersForTopic(
  { cluster, dialects }: VerbContext,
  input: BrokerChoice & { readonly topic: string; readonly spread: boolean },
): Promise<TopicPlacement> {
  const { topic } = input
  const masters = await cluster.masters(input)
  if (masters.length < 2) return { masters, notes: [] }
  const having: BrokerAddress[] = []
  for (const master of masters)
    if (having.length < 2 && (await cluster.topicConfig(master.address, topic))) having.push(master)
  const [only, second] = having
  if (!only || second) return { masters, notes: [] }
  const dialect = (await dialects.enabledDialectsAt(only.address)).find(
    ({ numbersPartitions }) => numbersPartitions,
  )
  if (!dialect) return { masters, notes: [] }
  const shared = await sharedQueuesAt(cluster, only.address, topic)
  if (shared && shared.length > 1) return { masters, notes: [] }
  const reached = (await partitionsAt(cluster, only.address, topic))?.groups
  if (masters.every(({ brokerName }) => reached?.includes(brokerName))) return { masters, notes: [] }
  if (input.spread || (!shared && input.cluster !== undefined))
    return {
      masters,
      notes: [`${dialect.title} clients can no longer use it, because it is on several brokers.`],
    }
  const flag = shared ? '--spread' : `--cluster ${only.cluster}`
  const note = `It stays on ${only.brokerName} alone, because ${dialect.title} clients could not use it otherwise. To put it on all brokers, add ${flag}.`
  return { masters: [only], notes: [note] }
}
