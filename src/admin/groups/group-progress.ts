import { MqError } from '../../base/errors.ts'
import { ClientError } from '../../client/client-error.ts'
import {
  type ConsumeStats,
  decodeConsumeStats,
  type OffsetWrapper,
} from '../../protocol/body/consume-stats.ts'
import type { QueueTimeSpan } from '../../protocol/body/consume-time-span.ts'
import { type ConsumerConnection, decodeConsumerConnection } from '../../protocol/body/consumer-connection.ts'
import {
  type ConsumerRunningInfo,
  decodeConsumerRunningInfo,
} from '../../protocol/body/consumer-running-info.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import type { MessageQueue } from '../../protocol/model/message-queue.ts'
import { groupAt, visibleNamesAt } from '../cluster/broker-tables.ts'
import { type BrokerAddress, type BrokerChoice, type Cluster, isForbidden } from '../cluster/cluster.ts'
import { mapConcurrently } from '../cluster/many-requests.ts'
import type { Row, VerbContext } from '../verb.ts'

const FAILURE_RESPONSE_CODES: ReadonlySet<number> = new Set([
  ResponseCode.SYSTEM_ERROR,
  ResponseCode.SYSTEM_BUSY,
  ResponseCode.NO_PERMISSION,
])

/** @throws ClientError groupNotExist, so that a misspelt name does not look like a group without lag */
export async function assertGroupExists(cluster: Cluster, group: string, where: BrokerChoice): Promise<void> {
  if (!(await groupExists(cluster, group, where)))
    throw new ClientError('groupNotExist', `group ${group} does not exist`)
}

/** Whether one of the selected brokers has the group. */
export async function groupExists(cluster: Cluster, group: string, where: BrokerChoice): Promise<boolean> {
  for (const { address } of await cluster.readableBrokers(where))
    if (await groupAt(cluster, address, group)) return true
  return false
}

/** Offsets of a group, one row per queue, with the sums of all queues. */
export interface Progress {
  readonly rows: readonly Row[]
  readonly topics: ReadonlySet<string>
  readonly lag: number
  readonly tps: number
}

/** Offsets of a group on the selected brokers. Empty if they do not have the group. */
export async function progressOf(
  cluster: Cluster,
  group: string,
  where: BrokerChoice & { readonly topic?: string | undefined },
): Promise<Progress> {
  return progressAt(cluster, await cluster.readableBrokers(where), {
    consumerGroup: group,
    topic: where.topic,
  })
}

/** A group with its progress and the number of its clients. */
export interface GroupState extends Progress {
  readonly group: string
  readonly clients: number
}

/**
 * Maps over the consumer groups of the selected brokers, sorted by name.
 * @param summary called for each visible group. Only its results are kept, as all offsets can be large
 * @param nameOnly called for each group whose state the user may not read. Default: the refusal is thrown
 */
export async function mapGroups<Result>(
  cluster: Cluster,
  where: BrokerChoice & {
    readonly topic?: string | undefined
    readonly isHidden?: (group: string) => boolean
  },
  summary: (state: GroupState) => Result,
  nameOnly?: (group: string) => Result,
): Promise<Result[]> {
  const brokers = await cluster.readableBrokers(where)
  const tables = await mapConcurrently(brokers, ({ address }) => visibleNamesAt(cluster, address, 'group'))
  const groups = new Set(tables.flat())
  return mapConcurrently(
    [...groups].filter((group) => !where.isHidden?.(group)).toSorted(),
    async (group) => {
      try {
        const progress = await progressAt(cluster, brokers, { consumerGroup: group, topic: where.topic })
        return summary({ ...progress, group, clients: (await clientsAt(cluster, brokers, group)).size })
      } catch (error) {
        if (nameOnly && isForbidden(error)) return nameOnly(group)
        throw error
      }
    },
  )
}

async function progressAt(
  cluster: Cluster,
  brokers: readonly BrokerAddress[],
  fields: { consumerGroup: string; topic: string | undefined },
): Promise<Progress> {
  const rows: Row[] = []
  let [lag, tps] = [0, 0]
  for (const { address } of brokers) {
    const stats = await consumeStatsOf(cluster, address, fields)
    tps += stats?.consumeTps ?? 0
    for (const [queue, offsets] of stats?.offsetTable ?? []) {
      const row = lagRow(queue, offsets)
      lag += row.lag
      rows.push({ ...row, lastTimestamp: offsets.lastTimestamp })
    }
  }
  return {
    rows,
    topics: new Set(rows.map(({ topic }) => String(topic))),
    lag,
    tps: Math.round(tps * 100) / 100,
  }
}

/** Offsets and lag of a group in a queue. */
export function lagRow(
  { topic, brokerName, queueId }: MessageQueue,
  { brokerOffset, consumerOffset }: Pick<OffsetWrapper, 'brokerOffset' | 'consumerOffset'>,
): Row & { readonly lag: number } {
  return {
    topic,
    broker: brokerName,
    queue: queueId,
    committed: consumerOffset,
    maxOffset: brokerOffset,
    lag: brokerOffset - consumerOffset,
  }
}

/** Age of the oldest unread message of a queue. Undefined if there is none. */
export function unreadAgeMs({ delayTime, minTimeStamp }: QueueTimeSpan, nowMs: number): number | undefined {
  if (delayTime <= 0 || minTimeStamp <= 0) return undefined
  // Cap the age: RocketMQ counts it from 1970 if the group has no offset, or if that message has expired.
  return delayTime > minTimeStamp ? nowMs - minTimeStamp : delayTime
}

/** Number of connected clients of a group. */
export async function clientCount(cluster: Cluster, group: string, where: BrokerChoice): Promise<number> {
  return (await clientAddresses(cluster, group, where)).size
}

/** The connected clients of a group by id, each with the address of a broker that it is connected to. */
export async function clientAddresses(
  cluster: Cluster,
  group: string,
  where: BrokerChoice,
): Promise<ReadonlyMap<string, string>> {
  return clientsAt(cluster, await cluster.readableBrokers(where), group)
}

async function clientsAt(
  cluster: Cluster,
  brokers: readonly BrokerAddress[],
  group: string,
): Promise<ReadonlyMap<string, string>> {
  const found = new Map<string, string>()
  for (const { address } of brokers)
    for (const id of await clientIds(cluster, group, address)) if (!found.has(id)) found.set(id, address)
  return found
}

/**
 * Clients and subscriptions of a group, by broker. Empty if no broker has any.
 * @throws ClientError the first broker's error, if the group has no clients anywhere
 */
export async function consumersOf(
  cluster: Cluster,
  group: string,
  where: BrokerChoice,
): Promise<ConsumerConnection[]> {
  const found: ConsumerConnection[] = []
  let refusal: ClientError | undefined
  for (const { address } of await cluster.readableBrokers(where))
    try {
      found.push(await consumersAt(cluster, group, address))
    } catch (error) {
      if (!(error instanceof ClientError) || error.responseCode === undefined) throw error
      refusal ??= error
    }
  if (found.length === 0 && refusal) throw refusal
  return found
}

/** @throws ClientError if the group has no clients at this broker */
async function consumersAt(cluster: Cluster, group: string, address: string): Promise<ConsumerConnection> {
  const fields = { consumerGroup: group }
  const { body } = await cluster.broker(address, RequestCode.GET_CONSUMER_CONNECTION_LIST, fields)
  return decodeConsumerConnection(body)
}

/** Ids of the clients of a group that are connected to a broker. Empty if the broker does not have the group. */
export async function clientIds(cluster: Cluster, group: string, address: string): Promise<string[]> {
  return (await consumersIfAny(cluster, group, address))?.connections.map(({ clientId }) => clientId) ?? []
}

/** Whether the group has connected members in broadcast mode. Also false if no broker reports the mode. */
export async function isBroadcasting(
  cluster: Cluster,
  group: string,
  brokers: readonly { readonly address: string }[],
): Promise<boolean> {
  const answers = await Promise.allSettled(brokers.map(({ address }) => consumersAt(cluster, group, address)))
  return answers.some((each) => each.status === 'fulfilled' && each.value.messageModel === 'BROADCASTING')
}

/** Clients and subscriptions of a group at one broker. Undefined if no client is connected. */
export async function consumersIfAny(
  cluster: Cluster,
  group: string,
  address: string,
): Promise<ConsumerConnection | undefined> {
  try {
    return await consumersAt(cluster, group, address)
  } catch (error) {
    // Brokers return an error for a group without clients.
    if (isNotFoundError(error)) return undefined
    throw error
  }
}

/** Whether an error means that the broker has no such group, topic or client, and not that it has failed. */
function isNotFoundError(error: unknown): boolean {
  return (
    error instanceof ClientError &&
    error.responseCode !== undefined &&
    !FAILURE_RESPONSE_CODES.has(error.responseCode)
  )
}

/** Offsets of a group at one broker. Undefined if the broker does not have the group. */
export async function consumeStatsOf(
  cluster: Cluster,
  address: string,
  fields: { consumerGroup: string; topic: string | undefined },
): Promise<ConsumeStats | undefined> {
  try {
    const stats = decodeConsumeStats(
      (await cluster.broker(address, RequestCode.GET_CONSUME_STATS, fields)).body,
    )
    // Static topics report an offset of -1 where other topics report 0.
    const queues = Array.from(
      stats.offsetTable,
      ([queue, each]) => [queue, { ...each, consumerOffset: Math.max(each.consumerOffset, 0) }] as const,
    )
    return { ...stats, offsetTable: new Map(queues) }
  } catch (error) {
    if (isNotFoundError(error)) return undefined
    throw error
  }
}

/**
 * Fetches a client's runtime information through the broker. Undefined if the client does not respond in time, or if
 * its response is invalid or an error.
 * @param warn receives that error. If omitted, the error is thrown
 */
export async function runningInfo(
  cluster: Cluster,
  address: string,
  { group, clientId, withStack }: { group: string; clientId: string; withStack: boolean },
  warn: ((text: string) => void) | undefined,
): Promise<ConsumerRunningInfo | undefined> {
  try {
    const fields = { consumerGroup: group, clientId, jstackEnable: withStack }
    const { body } = await cluster.broker(address, RequestCode.GET_CONSUMER_RUNNING_INFO, fields)
    return decodeConsumerRunningInfo(body)
  } catch (error) {
    // The broker forwards the client's response, so this error can come from the client.
    const isSilent =
      error instanceof ClientError &&
      (error.code === 'notSupported' ||
        error.code === 'timeout' ||
        error.responseCode === ResponseCode.CONSUME_MSG_TIMEOUT)
    if (isSilent || (error instanceof MqError && error.kind === 'badBody')) return undefined
    const isResponse = error instanceof ClientError && error.responseCode !== undefined
    if (!warn || !isResponse || error.responseCode === ResponseCode.NO_PERMISSION) throw error
    warn(`client ${clientId} is left out. Its response, or that of the broker about it, is: ${error.message}`)
    return undefined
  }
}

/** Maps each queue, as `topic/broker/queue`, to the client that consumes it. */
export async function queueOwners(
  { cluster, warn }: Pick<VerbContext, 'cluster' | 'warn'>,
  group: string,
  where: BrokerChoice,
): Promise<Map<string, string>> {
  const owners = new Map<string, string>()
  await mapConcurrently([...(await clientAddresses(cluster, group, where))], async ([clientId, address]) => {
    const info = await runningInfo(cluster, address, { group, clientId, withStack: false }, warn)
    for (const { topic, brokerName, queueId } of info?.mqTable.keys() ?? [])
      owners.set(`${topic}/${brokerName}/${queueId}`, clientId)
  })
  return owners
}
