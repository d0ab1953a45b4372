// A cluster file has one queue count per broker group, but Kafka clients choose the partition count of the whole topic.
import { firstFew } from '../../base/written/first-few.ts'
import { KAFKA_USE_INFO } from '../../protocol/model/port-facts.ts'
import { type BrokerAddress, type Cluster, isForbidden } from '../cluster/cluster.ts'
import { mapConcurrently } from '../cluster/many-requests.ts'
import { extendedInfo } from '../cluster/runtime-info.ts'
import { pinnedPartitionsAt } from '../cluster/topic-partitions.ts'
import type { BrokerContents } from './broker-contents.ts'
import { type ByName, entryOf } from './file-entries.ts'
import type { FileTopic } from './topic-entry.ts'

/** Whether the broker belongs to a Kafka cluster. Also false if the user is not allowed to ask. */
export async function isKafkaMember(cluster: Cluster, address: string): Promise<boolean> {
  try {
    return (await extendedInfo(cluster, address)).get(KAFKA_USE_INFO) === 'member'
  } catch (error) {
    if (isForbidden(error)) return false
    throw error
  }
}

/** Does not resize a Kafka topic on this broker if the file's queue count is that of another of its broker groups. */
export async function keepCurrentQueueCounts(
  cluster: Cluster,
  address: string,
  held: BrokerContents,
  wanted: ByName<FileTopic>,
): Promise<ByName<FileTopic>> {
  const kept = await mapConcurrently(Object.entries(wanted), async ([name, entry]) => {
    const { readQueues, writeQueues } = entryOf(held.topics, name) ?? entry
    const isResized = readQueues !== entry.readQueues && entry.readQueues === entry.writeQueues
    const map = isResized && held.knowsKafka ? await pinnedPartitionsAt(cluster, address, name) : undefined
    const counts = map?.groups.map((group) => map.places.filter((place) => place.group === group).length)
    return [name, counts?.includes(entry.readQueues) ? { ...entry, readQueues, writeQueues } : entry] as const
  })
  return Object.fromEntries(kept)
}

/** Returns a warning that names the Kafka topics whose partition count an export cannot reproduce. */
export async function unevenPartitionsWarning(
  cluster: Cluster,
  masters: readonly BrokerAddress[],
  topics: readonly string[],
): Promise<string | undefined> {
  const [first, second] = masters
  if (!first || !second || !(await isKafkaMember(cluster, first.address))) return undefined
  const found = await mapConcurrently(topics, async (name) => {
    const { places = [] } = (await pinnedPartitionsAt(cluster, first.address, name)) ?? {}
    const counts = masters.map(({ brokerName }) => places.filter(({ group }) => group === brokerName).length)
    return new Set(counts).size > 1 ? [`${name} (${places.length})`] : []
  })
  const uneven = firstFew(found.flat()).join(', ')
  return uneven
    ? `The file counts queues per group, so it cannot create the partitions of these Kafka topics: ${uneven}. In another cluster, create them with Kafka's tools first.`
    : undefined
}
