import { MqError } from '../../base/errors.ts'
import { ClientError } from '../../client/client-error.ts'
import type { RecordKind } from '../../protocol/body/record-kind.ts'
import { findUnsearchedRemark } from '../../protocol/body/unsearched.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { decodeMessages, type MessageExt } from '../../protocol/message/message-codec.ts'
import { type OffsetMessageId, parseOffsetMessageId } from '../../protocol/message/message-id.ts'
import { PropertyName } from '../../protocol/message/message-properties.ts'
import { listOfAll } from '../cluster/ask-all.ts'
import type { BrokerAddress, Cluster } from '../cluster/cluster.ts'
import {
  BLOCKED_MESSAGE_TEXT,
  findBlockedQueues,
  PENDING_COMMAND,
  warnOfBlockedQueues,
} from '../groups/blocked-queues.ts'
import { kindOfRecordAt } from '../groups/kafka-transactions.ts'
import { readersOf } from '../groups/queue-reader.ts'
import { logicalPositions } from '../topics/static-mappings.ts'
import type { VerbContext } from '../verb.ts'
import { TIME_MAX } from './message-filter.ts'
import { type FoundMessage, foundAt } from './topic-scan.ts'

type Context = Pick<VerbContext, 'cluster' | 'warn'>

/** Explanations, by record kind, of why the record at an offset is not a message. */
const NO_MESSAGE: Readonly<Record<Exclude<RecordKind, 'message'>, string>> = {
  commitMarker: 'It has the marker that commits a Kafka transaction there. Consumers skip markers',
  abortMarker: 'It has the marker that aborts a Kafka transaction there. Consumers skip markers',
  aborted:
    "It has a record of an aborted Kafka transaction there. Only Kafka's consumers with read_uncommitted get it",
  open: `It has a record of an open Kafka transaction there, which becomes a message with its commit. See ${PENDING_COMMAND}`,
}

/** Finds messages by key or unique id on all brokers of a topic. `isCut`: a broker may have more than `max`. */
export async function queryMessages(
  context: Context,
  query: {
    topic: string
    key: string
    from: number
    to: number
    max: number
    isUnique?: boolean
    isTag?: boolean
  },
): Promise<{
  readonly found: FoundMessage[]
  readonly failure: string | undefined
  readonly isCut: boolean
  /** Tiered storage was not searched up to this store time, so older matches may be missing. */
  readonly unsearchedMs: number | undefined
}> {
  const { cluster } = context
  const placed = await positionsIn(cluster, query.topic)
  const fields = {
    topic: query.topic,
    key: query.key,
    maxNum: query.max,
    beginTimestamp: query.from,
    endTimestamp: query.to,
    ...(query.isTag && { indexType: 'T' }),
    ...(query.isUnique && { _UNIQUE_KEY_QUERY: true }),
  }
  let isCut = false
  const remarks: (string | undefined)[] = []
  const { items, failure } = await listOfAll(
    context,
    await cluster.readableBrokersOf(query.topic),
    async (broker) => {
      try {
        const { body, remark } = await cluster.broker(broker.address, RequestCode.QUERY_MESSAGE, fields)
        const messages = decodeMessages(body)
        if (messages.length < query.max) remarks.push(remark)
        isCut ||= messages.length >= query.max
        return messages.map((message) => placed(broker, message))
      } catch (error) {
        if (
          !(error instanceof ClientError) ||
          (error.code !== 'notFound' && !findUnsearchedRemark(error.message))
        )
          throw error
        remarks.push(error.message)
        return []
      }
    },
  )
  const found = items.toSorted((one, other) => one.message.storeTimestamp - other.message.storeTimestamp)
  const [gap] = remarks
    .flatMap((each) => findUnsearchedRemark(each) ?? [])
    .sort((one, other) => other.untilMs - one.untilMs)
  // Do not warn of the unsearched time range for a unique id, because the caller goes on to search that range.
  if (gap && !query.isUnique) context.warn(gap.remark)
  const reason = query.isUnique ? gap?.remark : 'it lacks a part of the bucket'
  return {
    found,
    failure: failure ?? (gap && `The result is not complete: ${reason}.`),
    isCut,
    unsearchedMs: gap?.untilMs,
  }
}

/**
 * Finds a message by queue and offset, even behind an open Kafka transaction.
 * @throws ClientError notFound, with what is there instead
 */
export async function findByQueueOffset(
  { cluster, warn }: Context,
  {
    topic,
    broker,
    queue,
    offset,
  }: { topic: string; broker: string | undefined; queue: number; offset: number },
): Promise<FoundMessage> {
  const [reader, other] = await readersOf(cluster, topic, { broker, queueId: queue, from: { offset } })
  if (other && broker === undefined)
    throw new ClientError('invalidParameter', `several brokers have queue ${queue} of ${topic}. Add --broker`)
  const message = (await reader?.next(1))?.[0]
  const missing = `queue ${queue} of ${topic} has no message at ${offset}`
  if (!reader) throw new ClientError('notFound', missing)
  if (message?.queueOffset === offset) return foundAt(reader, message)
  const { kind, physicalOffset } = await kindOfRecordAt(cluster, reader, offset)
  if (kind !== undefined && kind !== 'message')
    throw new ClientError('notFound', `${missing}. ${NO_MESSAGE[kind]}`)
  // If no open transaction precedes the message, the pull skipped it for another reason, such as compaction.
  const [hold] = physicalOffset === undefined ? [] : await findBlockedQueues({ cluster, warn }, [reader])
  const isHeld = physicalOffset !== undefined && hold !== undefined && hold.offset < offset
  const held = isHeld ? await messageAt(cluster, reader.address, physicalOffset) : undefined
  if (!held) throw new ClientError('notFound', missing)
  return { ...foundAt(reader, held), hold }
}

/** Warns if an open Kafka transaction keeps consumers from reading one of these messages. */
export async function warnIfBlocked(context: Context, found: readonly FoundMessage[]): Promise<void> {
  const lasts = found
    .toSorted((one, other) => one.message.queueOffset - other.message.queueOffset)
    .map(({ address, broker, message: { queueId, queueOffset, topic } }) => {
      const place = { address, queue: { topic, brokerName: broker, queueId }, queueOffset }
      return [`${address} ${topic} ${queueId}`, place] as const
    })
  const holds = await findBlockedQueues(context, [...new Map(lasts).values()])
  const before = holds.filter(({ offset, place }) => offset < place.queueOffset)
  warnOfBlockedQueues(context, before, BLOCKED_MESSAGE_TEXT)
}

/**
 * Finds a message by its unique id or its offset id.
 * @param topic only a unique id needs it
 * @throws ClientError notFound
 */
export async function findById(
  context: Context,
  topic: string | undefined,
  id: string,
  to = TIME_MAX,
): Promise<FoundMessage> {
  const query = { key: id, from: 0, to, max: 32, isUnique: true }
  const unique = topic === undefined ? undefined : await queryMessages(context, { topic, ...query })
  const found =
    unique?.found.find(({ message }) => message.properties.get(PropertyName.UNIQ_KEY) === id) ??
    (await findByOffsetId(context.cluster, topic, id))
  if (found) return found
  if (unique?.unsearchedMs !== undefined) {
    if (unique.unsearchedMs < to) return findById(context, topic, id, unique.unsearchedMs)
    throw new ClientError('busy', `no message with id ${id} was found. ${unique.failure}`)
  }
  if (unique?.failure !== undefined)
    throw new ClientError(
      'connectionLost',
      `the other brokers have no message with id ${id}. ${unique.failure}`,
    )
  throw new ClientError(
    'notFound',
    topic === undefined
      ? `no broker has a message with the offset id ${id}. For a unique id, give the topic too: ternmq message get <topic> <id>`
      : `topic ${topic} has no message with id ${id}. Delayed messages and those of open transactions are not in their topic yet: see ternmq delay list and ternmq transaction pending. Aborted records of Kafka producers are no messages`,
  )
}

async function findByOffsetId(
  cluster: Cluster,
  topic: string | undefined,
  id: string,
): Promise<FoundMessage | undefined> {
  const place = parseOffsetId(id)
  if (!place) return undefined
  const found = await findByLogOffset(
    cluster,
    place,
    await (topic === undefined ? cluster.readableBrokers() : cluster.readableBrokersOf(topic)),
  )
  if (!found) return undefined
  try {
    const placed = await positionsIn(cluster, topic ?? found.message.topic)
    return placed({ address: found.address, brokerName: found.broker }, found.message)
  } catch (error) {
    // A missing topic is no error, because the log keeps the messages of deleted topics.
    if (error instanceof ClientError && error.code === 'topicNotExist') return found
    throw error
  }
}

/**
 * Finds a message by the address and log offset in its id. If that broker is gone, a replica has the message at the
 * same offset. An id can name any address, so only the given brokers are asked.
 */
export async function findByLogOffset(
  cluster: Cluster,
  { host, offset }: OffsetMessageId,
  brokers: readonly BrokerAddress[],
): Promise<FoundMessage | undefined> {
  const owner = brokers.find(({ address }) => address === `${host.ip}:${host.port}`)
  for (const { address, brokerName } of owner ? [owner] : brokers) {
    const message = await messageAt(cluster, address, offset)
    if (message && (owner || (message.storeHost.ip === host.ip && message.storeHost.port === host.port)))
      return { message, broker: brokerName, address }
  }
  return undefined
}

/** Returns a function that converts a message's stored queue and offset to the logical ones of a static topic. */
async function positionsIn(
  cluster: Cluster,
  topic: string,
): Promise<(broker: Pick<BrokerAddress, 'address' | 'brokerName'>, message: MessageExt) => FoundMessage> {
  const placed = await logicalPositions(cluster, topic)
  return ({ address, brokerName }, message) => ({
    message: placed(brokerName, message),
    broker: brokerName,
    address,
  })
}

/** Parses an offset message id. Undefined for unique ids, which have the same format but no valid address. */
function parseOffsetId(id: string): OffsetMessageId | undefined {
  try {
    return parseOffsetMessageId(id)
  } catch (error) {
    if (error instanceof MqError) return undefined
    throw error
  }
}

/**
 * Fetches the message at a log offset. Undefined if the broker has none there.
 * @throws ClientError if the broker does not respond
 */
async function messageAt(cluster: Cluster, address: string, offset: number): Promise<MessageExt | undefined> {
  try {
    return decodeMessages((await cluster.broker(address, RequestCode.VIEW_MESSAGE_BY_ID, { offset })).body)[0]
  } catch (error) {
    const isResponse =
      error instanceof MqError && !(error instanceof ClientError && error.responseCode === undefined)
    if (isResponse && error.kind !== 'noPermission' && error.kind !== 'busy') return undefined
    throw error
  }
}
