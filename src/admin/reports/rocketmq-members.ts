import type { ClientConnection } from '../../protocol/body/client-connection.ts'
import { shownKindOf } from '../../protocol/body/client-kind.ts'
import type { ConsumerConnection, Contradiction } from '../../protocol/body/consumer-connection.ts'
import type { ConsumerRunningInfo } from '../../protocol/body/consumer-running-info.ts'
import { addBacklog, type MemberReport, noBacklog, type QueueBacklog } from '../../protocol/body/reports.ts'
import { isRetryTopic } from '../../protocol/model/names.ts'
import { ExpressionType, type SubscriptionData } from '../../protocol/model/subscription-data.ts'
import { SUBSCRIBE_ALL } from '../../protocol/model/tag-expression.ts'
import type { BrokerAddress } from '../cluster/cluster.ts'
import { runningInfo } from '../groups/group-progress.ts'
import { inconsistentTopics } from './group-health.ts'
import type { ReportingCluster } from './reporting-cluster.ts'

/** How long a client may take to report its queues. */
const CLIENT_MS = 1500

interface Group {
  readonly group: string
  readonly consumers: ConsumerConnection | undefined
  readonly queues: readonly QueueBacklog[]
  /** Whether to ask the clients for their queues and subscriptions, which a RocketMQ broker does not know. */
  readonly isAsking: boolean
}

/** Fetches a consumer group's members from a RocketMQ broker, and finds which member owns each queue. */
export async function rocketmqMembers(
  survey: ReportingCluster,
  { address, brokerName }: BrokerAddress,
  { consumers, group, isAsking, queues }: Group,
): Promise<{ members: MemberReport[]; queues: QueueBacklog[]; contradictions: Contradiction[] | undefined }> {
  const connections = consumers?.connections ?? []
  const ask = ({ clientId }: ClientConnection): Promise<ConsumerRunningInfo | undefined> =>
    survey.withTimeout(
      CLIENT_MS,
      runningInfo(survey, address, { group, clientId, withStack: false }, (text) => survey.warn(text)),
    )
  const infos = isAsking ? await Promise.all(connections.map(ask)) : []
  const owners = ownersOf(infos, brokerName)
  const isDivided =
    consumers?.messageModel === 'CLUSTERING' &&
    consumers.consumeType !== 'CONSUME_POP' &&
    !infos.some((info) => info?.mqPopTable.size)
  // If exactly one member did not answer, it must own the queues that no other member has.
  const silent = infos.flatMap((info, index) => (info ? [] : [index]))
  const rest = silent.length === 1 ? silent[0] : undefined
  const members = connections.map((connection, index) =>
    memberOf(connection, infos[index], isDivided && (infos[index] !== undefined || index === rest)),
  )
  const owned = queues.map((queue) => {
    const index = isDivided ? (owners.get(`${queue.topic} ${queue.queue}`) ?? rest) : undefined
    const member = members[index ?? -1]
    if (member && !isRetryTopic(queue.topic)) {
      member.queues = (member.queues ?? 0) + 1
      addBacklog(member, queue)
    }
    return { ...queue, member: index }
  })
  // The broker lists no queues before the group's first commit, so add those that clients report.
  const listed = new Set(queues.map(({ queue, topic }) => `${topic} ${queue}`))
  for (const [key, index] of owners) {
    const member = members[index]
    if (member?.queues !== undefined && !listed.has(key) && !isRetryTopic(key)) member.queues++
  }
  const isKnown = connections.length < 2 || (isAsking && silent.length === 0)
  const found = subscriptionConflicts(members)
  return { members, queues: owned, contradictions: isKnown || found.length > 0 ? found : undefined }
}

/** Maps each queue, as `topic queueId`, to the index of the member that owns it. */
function ownersOf(
  infos: readonly (ConsumerRunningInfo | undefined)[],
  brokerName: string,
): Map<string, number> {
  const owners = new Map<string, number>()
  for (const [index, info] of infos.entries())
    for (const [queue, { droped }] of info?.mqTable ?? [])
      if (!droped && queue.brokerName === brokerName) owners.set(`${queue.topic} ${queue.queueId}`, index)
  return owners
}

function memberOf(
  connection: ClientConnection,
  info: ConsumerRunningInfo | undefined,
  hasQueues: boolean,
): MemberReport {
  const subscriptions = info?.subscriptionSet.filter(({ topic }) => !isRetryTopic(topic))
  return {
    client: connection.clientId,
    address: connection.clientAddr,
    ...shownKindOf(connection),
    protocol: connection.protocol ?? 'remoting',
    heartbeatMs: undefined,
    queues: hasQueues ? 0 : undefined,
    filters: subscriptions && Object.fromEntries(subscriptions.map((each) => [each.topic, filterOf(each)])),
    ...noBacklog(),
  }
}

/** Formats a subscription's filter as TernMQ brokers report it. */
function filterOf({ expressionType, subString, tagsSet }: SubscriptionData): string {
  if (expressionType === ExpressionType.SQL92) return `SQL92: ${subString.trim()}`
  return tagsSet.toSorted().join(' || ') || subString.trim() || SUBSCRIBE_ALL
}

function subscriptionConflicts(members: readonly MemberReport[]): Contradiction[] {
  const [topic] = inconsistentTopics(members)
  if (topic === undefined) return []
  const declared = members.filter(({ filters = {} }) => Object.keys(filters).length > 0)
  const isEverywhere = declared.every(({ filters = {} }) => Object.hasOwn(filters, topic))
  if (isEverywhere) return [{ kind: 'filter', text: `they have different filters for ${topic}` }]
  return [{ kind: 'topics', text: `only some of them subscribe to ${topic}` }]
}
