import { firstFew } from '../../base/written/first-few.ts'
import { ClientError } from '../../client/client-error.ts'
import { isRetryTopic, isSystemTopic } from '../../protocol/model/names.ts'
import { isLogicalQueue } from '../../protocol/model/queue-mapping.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { QueuePlace } from '../cluster/failover.ts'
import { mapTogether } from '../cluster/many-requests.ts'
import { spanText } from '../output/rows.ts'
import type { Value, VerbContext } from '../verb.ts'
import { kafkaTransactionsAt } from './kafka-transactions.ts'
import type { QueueReader, SilentBrokers } from './queue-reader.ts'

/** A busy producer always has a transaction open. Younger ones are no reason why somebody waits. */
export const LONG_HOLD_MS = 10_000

export const SEE_PENDING = 'ternmq transaction pending'

/** A queue that can be read only up to the first record of an open Kafka transaction. */
export interface Hold<Place extends QueuePlace = QueuePlace> {
  readonly place: Place
  readonly offset: number
  readonly ageMs: number
}

/** The cells of a row about a group in a queue. */
type QueueProgress = Readonly<Partial<Record<'topic' | 'broker' | 'queue' | 'committed' | 'lag', Value>>>

type Context = Pick<VerbContext, 'cluster' | 'warn'>

/** Finds the queues that are held, with one request for each topic and broker. */
export async function holdsAmong<Place extends QueuePlace>(
  { cluster, warn }: Context,
  places: readonly Place[],
  silent?: SilentBrokers,
): Promise<Hold<Place>[]> {
  const parts = new Map<string, [Place, ...Place[]]>()
  for (const place of places) {
    const { topic } = place.queue
    if (isLogicalQueue(place.queue) || !mayHaveTransactions(topic)) continue
    const key = `${place.address} ${topic}`
    if (!parts.get(key)?.push(place)) parts.set(key, [place])
  }
  const holds = await mapTogether([...parts.values()], async (part) => {
    const [{ address, queue }] = part
    const ask = (): ReturnType<typeof kafkaTransactionsAt> =>
      kafkaTransactionsAt(cluster, address, { topic: queue.topic })
    const list = await (silent?.ask(address, ask) ?? ask())
    if (list?.isLoading) warn(loadingText(queue.brokerName))
    const byQueue = new Map(list?.entries.map((entry) => [entry.queueId, entry]))
    return part.flatMap((place) => {
      const open = byQueue.get(place.queue.queueId)
      return open ? [{ place, offset: open.offset, ageMs: open.ageMs }] : []
    })
  })
  return holds.flat()
}

/** Whether a reader has come to the transaction. */
export function isReached({ offset, place }: Hold<QueueReader>): boolean {
  return place.offset >= offset
}

/** Finds the queues in which a group has waited at an open transaction for a while. */
export async function holdsOfGroup(context: Context, rows: readonly QueueProgress[]): Promise<Hold[]> {
  const behind = rows.filter(({ lag, topic }) => Number(lag) > 0 && mayHaveTransactions(String(topic)))
  const topics = [...new Set(behind.map(({ topic }) => String(topic)))]
  const routes = new Map(
    await mapTogether(topics, async (topic) => [topic, await addressesOf(context.cluster, topic)] as const),
  )
  const places = behind.flatMap(({ broker, committed, queue, topic }) => {
    const address = routes.get(String(topic))?.get(String(broker))
    const named = { topic: String(topic), brokerName: String(broker), queueId: Number(queue) }
    return address === undefined ? [] : [{ address, queue: named, committed: Number(committed ?? 0) }]
  })
  const holds = await holdsAmong(context, places)
  return holds.filter(({ ageMs, offset, place }) => place.committed >= offset && ageMs >= LONG_HOLD_MS)
}

/**
 * Warns if there are holds.
 * @param effect what they mean for the verb, as a sentence
 */
export function warnOfHolds({ warn }: Pick<Context, 'warn'>, holds: readonly Hold[], effect: string): void {
  if (holds.length > 0) warn(`${holdsText(holds)} ${effect} See ${SEE_PENDING}`)
}

/** The effect for a group. */
export const CONSUMERS_WAIT = "Consumers wait there, except Kafka's with read_uncommitted."

/** The effect for a message that a query has found. */
export const HELD_MESSAGE = "Until its end, only Kafka's consumers with read_uncommitted get later messages."

/** The effect for a verb that reads queues. */
export const LEFT_OUT = 'The messages from there on are left out.'

/** One sentence that names the queues. */
export function holdsText(holds: readonly Hold[]): string {
  const places = holds
    .toSorted((one, other) => other.ageMs - one.ageMs)
    .map(
      ({ ageMs, offset, place: { queue } }) =>
        `queue ${queue.queueId} of ${queue.topic} on ${queue.brokerName} at offset ${offset} (for ${spanText(ageMs)})`,
    )
  const subject = holds.length === 1 ? 'An open Kafka transaction holds' : 'Open Kafka transactions hold'
  return `${subject} up ${firstFew(places).join(', ')}.`
}

export function loadingText(brokerName: string): string {
  return `${brokerName} still reads the state of Kafka's producers, so their newest records and transactions may be missing`
}

/** By broker name. The route needs only the right to the topic. None without it, or if the topic is deleted. */
async function addressesOf(cluster: Cluster, topic: string): Promise<ReadonlyMap<string, string>> {
  try {
    return new Map((await cluster.readableOf(topic)).map(({ address, brokerName }) => [brokerName, address]))
  } catch (error) {
    if (error instanceof ClientError && ['noPermission', 'topicNotExist'].includes(error.code))
      return new Map()
    throw error
  }
}

function mayHaveTransactions(topic: string): boolean {
  return !isRetryTopic(topic) && !isSystemTopic(topic)
}
