import { firstFew } from '../../base/written/first-few.ts'
import { ClientError } from '../../client/client-error.ts'
import { isRetryTopic, isSystemTopic } from '../../protocol/model/names.ts'
import { isLogicalQueue } from '../../protocol/model/queue-mapping.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { QueueLocation } from '../cluster/failover.ts'
import { mapConcurrently } from '../cluster/many-requests.ts'
import { spanText } from '../output/rows.ts'
import type { Value, VerbContext } from '../verb.ts'
import { kafkaTransactionsAt } from './kafka-transactions.ts'
import type { QueueReader, UnresponsiveBrokers } from './queue-reader.ts'

/** Minimum age of an open transaction to be reported as blocking. Short ones are normal for a busy producer. */
export const LONG_TRANSACTION_MS = 10_000

export const PENDING_COMMAND = 'ternmq transaction pending'

/** A queue that can be read only up to the first record of an open Kafka transaction. */
export interface BlockedQueue<Place extends QueueLocation = QueueLocation> {
  readonly place: Place
  readonly offset: number
  readonly ageMs: number
}

/** The output cells that show a consumer group's offset and lag in one queue. */
type QueueProgress = Readonly<Partial<Record<'topic' | 'broker' | 'queue' | 'committed' | 'lag', Value>>>

type Context = Pick<VerbContext, 'cluster' | 'warn'>

/** Finds the queues that an open Kafka transaction blocks, with one request per topic and broker. */
export async function findBlockedQueues<Place extends QueueLocation>(
  { cluster, warn }: Context,
  places: readonly Place[],
  silent?: UnresponsiveBrokers,
): Promise<BlockedQueue<Place>[]> {
  const parts = new Map<string, [Place, ...Place[]]>()
  for (const place of places) {
    const { topic } = place.queue
    if (isLogicalQueue(place.queue) || !mayHaveTransactions(topic)) continue
    const key = `${place.address} ${topic}`
    if (!parts.get(key)?.push(place)) parts.set(key, [place])
  }
  const holds = await mapConcurrently([...parts.values()], async (part) => {
    const [{ address, queue }] = part
    const ask = (): ReturnType<typeof kafkaTransactionsAt> =>
      kafkaTransactionsAt(cluster, address, { topic: queue.topic })
    const list = await (silent?.ask(address, ask) ?? ask())
    if (list?.isLoading) warn(stillLoadingWarning(queue.brokerName))
    const byQueue = new Map(list?.entries.map((entry) => [entry.queueId, entry]))
    return part.flatMap((place) => {
      const open = byQueue.get(place.queue.queueId)
      return open ? [{ place, offset: open.offset, ageMs: open.ageMs }] : []
    })
  })
  return holds.flat()
}

/** Whether the reader has reached the open transaction that blocks its queue. */
export function hasReachedTransaction({ offset, place }: BlockedQueue<QueueReader>): boolean {
  return place.offset >= offset
}

/** Finds the queues in which a consumer group is blocked by a long-open Kafka transaction. */
export async function blockedQueuesOfGroup(
  context: Context,
  rows: readonly QueueProgress[],
): Promise<BlockedQueue[]> {
  const behind = rows.filter(({ lag, topic }) => Number(lag) > 0 && mayHaveTransactions(String(topic)))
  const topics = [...new Set(behind.map(({ topic }) => String(topic)))]
  const routes = new Map(
    await mapConcurrently(
      topics,
      async (topic) => [topic, await addressesOf(context.cluster, topic)] as const,
    ),
  )
  const places = behind.flatMap(({ broker, committed, queue, topic }) => {
    const address = routes.get(String(topic))?.get(String(broker))
    const named = { topic: String(topic), brokerName: String(broker), queueId: Number(queue) }
    return address === undefined ? [] : [{ address, queue: named, committed: Number(committed ?? 0) }]
  })
  const holds = await findBlockedQueues(context, places)
  return holds.filter(({ ageMs, offset, place }) => place.committed >= offset && ageMs >= LONG_TRANSACTION_MS)
}

/**
 * Warns if open Kafka transactions block any queues.
 * @param effect a sentence on what that means for the command
 */
export function warnOfBlockedQueues(
  { warn }: Pick<Context, 'warn'>,
  holds: readonly BlockedQueue[],
  effect: string,
): void {
  if (holds.length > 0) warn(`${blockedQueuesText(holds)} ${effect} See ${PENDING_COMMAND}`)
}

/** The warning sentence for a consumer group whose queue is blocked by an open transaction. */
export const CONSUMERS_WAIT_TEXT = "Consumers wait there, except Kafka's with read_uncommitted."

/** The warning sentence for a found message that lies behind an open transaction. */
export const BLOCKED_MESSAGE_TEXT =
  "Until its end, only Kafka's consumers with read_uncommitted get later messages."

/** The warning sentence for a command that stops reading a queue at an open transaction. */
export const MESSAGES_OMITTED_TEXT = 'The messages from there on are left out.'

/** Builds one sentence that names the queues blocked by open transactions. */
export function blockedQueuesText(holds: readonly BlockedQueue[]): string {
  const places = holds
    .toSorted((one, other) => other.ageMs - one.ageMs)
    .map(
      ({ ageMs, offset, place: { queue } }) =>
        `queue ${queue.queueId} of ${queue.topic} on ${queue.brokerName} at offset ${offset} (for ${spanText(ageMs)})`,
    )
  const subject = holds.length === 1 ? 'An open Kafka transaction holds' : 'Open Kafka transactions hold'
  return `${subject} up ${firstFew(places).join(', ')}.`
}

export function stillLoadingWarning(brokerName: string): string {
  return `${brokerName} still reads the state of Kafka's producers, so their newest records and transactions may be missing`
}

/** Maps a topic's broker names to addresses. Empty if the topic is deleted or the user has no right to it. */
async function addressesOf(cluster: Cluster, topic: string): Promise<ReadonlyMap<string, string>> {
  try {
    return new Map(
      (await cluster.readableBrokersOf(topic)).map(({ address, brokerName }) => [brokerName, address]),
    )
  } catch (error) {
    if (error instanceof ClientError && ['noPermission', 'topicNotExist'].includes(error.code))
      return new Map()
    throw error
  }
}

function mayHaveTransactions(topic: string): boolean {
  return !isRetryTopic(topic) && !isSystemTopic(topic)
}
