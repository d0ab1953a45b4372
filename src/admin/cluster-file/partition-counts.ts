// A file has one number of queues for all groups, but Kafka's clients choose the number of partitions for the whole topic.
import { firstFew } from '../../base/written/first-few.ts'
import { KAFKA_USE_INFO } from '../../protocol/model/port-facts.ts'
import { type BrokerAddress, type Cluster, isForbidden } from '../cluster/cluster.ts'
import { mapTogether } from '../cluster/many-requests.ts'
import { extendedInfo } from '../cluster/runtime-info.ts'
import { pinnedAt } from '../cluster/topic-partitions.ts'
import { entryOf, type Named } from './file-entries.ts'
import type { Held } from './held-state.ts'
import type { FileTopic } from './topic-entry.ts'

/** False also if the user may not ask. */
export async function isKafkaMember(cluster: Cluster, address: string): Promise<boolean> {
  try {
    return (await extendedInfo(cluster, address)).get(KAFKA_USE_INFO) === 'member'
  } catch (error) {
    if (isForbidden(error)) return false
    throw error
  }
}

/** Leaves a Kafka topic its queues if the file has the number of another of its groups, as an export does. */
export async function withPresentQueues(
  cluster: Cluster,
  address: string,
  held: Held,
  wanted: Named<FileTopic>,
): Promise<Named<FileTopic>> {
  const kept = await mapTogether(Object.entries(wanted), async ([name, entry]) => {
    const { readQueues, writeQueues } = entryOf(held.topics, name) ?? entry
    const isResized = readQueues !== entry.readQueues && entry.readQueues === entry.writeQueues
    const map = isResized && held.knowsKafka ? await pinnedAt(cluster, address, name) : undefined
    const counts = map?.groups.map((group) => map.places.filter((place) => place.group === group).length)
    return [name, counts?.includes(entry.readQueues) ? { ...entry, readQueues, writeQueues } : entry] as const
  })
  return Object.fromEntries(kept)
}

/** Names the Kafka topics that an export would create with other partitions. */
export async function unevenNote(
  cluster: Cluster,
  masters: readonly BrokerAddress[],
  topics: readonly string[],
): Promise<string | undefined> {
  const [first, second] = masters
  if (!first || !second || !(await isKafkaMember(cluster, first.address))) return undefined
  const found = await mapTogether(topics, async (name) => {
    const { places = [] } = (await pinnedAt(cluster, first.address, name)) ?? {}
    const counts = masters.map(({ brokerName }) => places.filter(({ group }) => group === brokerName).length)
    return new Set(counts).size > 1 ? [`${name} (${places.length})`] : []
  })
  const uneven = firstFew(found.flat()).join(', ')
  return uneven
    ? `The file counts queues per group, so it cannot create the partitions of these Kafka topics: ${uneven}. In another cluster, create them with Kafka's tools first.`
    : undefined
}
