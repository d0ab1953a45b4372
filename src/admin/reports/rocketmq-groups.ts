import { ClientError } from '../../client/client-error.ts'
import { type ConsumeStats, decodeConsumeStats } from '../../protocol/body/consume-stats.ts'
import { decodeConsumeTimeSpans } from '../../protocol/body/consume-time-span.ts'
import type { ConsumerConnection } from '../../protocol/body/consumer-connection.ts'
import {
  type GroupReport,
  hasDetail,
  noBacklog,
  noBacklogIn,
  type QueueBacklog,
  type ReportDetail,
} from '../../protocol/body/reports.ts'
import { decodeTopicStats } from '../../protocol/body/topic-stats.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { dlqTopicOf, isRetryTopic, poppedTopicOf, retryTopicOf } from '../../protocol/model/names.ts'
import { groupAt, groupsOfBroker } from '../cluster/broker-tables.ts'
import { type BrokerAddress, isForbidden } from '../cluster/cluster.ts'
import { mapConcurrently } from '../cluster/many-requests.ts'
import { progressPagesAt } from '../groups/broker-progress.ts'
import { consumersIfAny, unreadAgeMs } from '../groups/group-progress.ts'
import { byTopic, sumOf } from './merge.ts'
import { type ReportingCluster, unlessRefused } from './reporting-cluster.ts'
import { rocketmqMembers } from './rocketmq-members.ts'
import { messagesIn, SINGLE_REQUESTS_MAX, statsOf } from './rocketmq-topics.ts'

/** In a report on all groups, the maximum number of groups whose clients are asked for their queues. */
const ASKED_GROUPS_MAX = 20

interface GroupQuery {
  readonly group: string | undefined
  readonly topic: string | undefined
  readonly detail: ReportDetail
}

/** One consumer group's offsets, taken from RocketMQ's bulk response for all groups. */
interface Progress {
  readonly group: string
  readonly isEnabled: boolean | undefined
  readonly outPerSecond: number
  queues: QueueBacklog[]
}

/**
 * Builds group reports using only RocketMQ's requests. Members, ages and dead letters need requests per group, so with
 * many groups only those with the largest lags get them.
 */
export async function rocketmqGroups(
  survey: ReportingCluster,
  broker: BrokerAddress,
  wanted: GroupQuery,
): Promise<GroupReport[]> {
  const { group, topic } = wanted
  const all = await (group === undefined ? allGroups(survey, broker) : oneGroup(survey, broker, group, topic))
  const sorted = all.map((each) => ({ each, lag: lagOf(each) })).sort((one, other) => other.lag - one.lag)
  const budget = { topics: SINGLE_REQUESTS_MAX, groups: ASKED_GROUPS_MAX }
  return mapConcurrently([...sorted.entries()], async ([index, { each }]) =>
    index < SINGLE_REQUESTS_MAX
      ? detailedReport(survey, broker, each, { ...wanted, budget })
      : reportOf(each, undefined),
  )
}

/** @param wanted.budget how many more topics and groups of this broker may be queried individually */
async function detailedReport(
  survey: ReportingCluster,
  broker: BrokerAddress,
  progress: Progress,
  { budget, detail, group, topic }: GroupQuery & { readonly budget: { topics: number; groups: number } },
): Promise<GroupReport> {
  const consumers = await membersIfAllowed(survey, broker, progress.group)
  if (consumers === 'refused') return reportOf(progress, undefined)
  const isBroadcasting = consumers?.messageModel === 'BROADCASTING'
  if (isBroadcasting) progress.queues = progress.queues.map((each) => ({ ...each, ...noBacklog() }))
  else if (detail !== 'members') await refineLags(survey, broker, progress, budget)
  const mayDiffer = (consumers?.connections.length ?? 0) > 1 && budget.groups-- > 0
  const isAsking = hasDetail(detail, 'queues') || (detail === 'ages' && (mayDiffer || group !== undefined))
  const { queues, ...members } = await rocketmqMembers(survey, broker, { ...progress, consumers, isAsking })
  const letters = hasDetail(detail, 'ages')
    ? await deadLetterCountOf(survey, broker, progress.group)
    : undefined
  return {
    ...reportOf({ ...progress, queues }, consumers, topic),
    ...members,
    deadLetters: letters,
    // Leave the number of dead letters not yet redriven unknown, because counting them needs a search for each.
    deadLettersOpen: letters === 0 ? 0 : undefined,
  }
}

/** Builds a report for a group of which only the name and one consumed topic are known. */
export function unknownGroup(group: string, topic: string): GroupReport {
  const known = reportOf({ group, isEnabled: undefined, outPerSecond: 0, queues: [] }, undefined)
  return { ...known, outPerSecond: undefined, topics: [noBacklogIn(topic)] }
}

/** Fetches a group's members, if allowed: RocketMQ's cluster permission covers all offsets, but not members. */
async function membersIfAllowed(
  survey: ReportingCluster,
  { address, brokerName }: BrokerAddress,
  group: string,
): Promise<ConsumerConnection | undefined | 'refused'> {
  try {
    // This member query is safe for an unknown group. RocketMQ's settings query would create the group.
    return await consumersIfAny(survey, group, address)
  } catch (error) {
    if (!isForbidden(error)) throw error
    survey.warn(
      `${brokerName} shows the members and the state of a group only to users with Get on that group`,
    )
    return 'refused'
  }
}

async function allGroups(survey: ReportingCluster, { address }: BrokerAddress): Promise<Progress[]> {
  const configs = await groupsOfBroker(survey, address)
  const stats = new Map<string, ConsumeStats[]>()
  for await (const { consumeStats } of progressPagesAt(survey, address, false))
    for (const [group, list] of consumeStats) stats.set(group, [...(stats.get(group) ?? []), ...list])
  return Array.from(configs, ([group, config]) =>
    progressOf(group, config.consumeEnable, stats.get(group) ?? []),
  )
}

async function oneGroup(
  survey: ReportingCluster,
  { address }: BrokerAddress,
  group: string,
  topic: string | undefined,
): Promise<Progress[]> {
  const config = await groupAt(survey, address, group).catch((error: unknown) => {
    if (isForbidden(error)) return { consumeEnable: undefined }
    throw error
  })
  if (!config) return []
  const { body } = await survey.broker(address, RequestCode.GET_CONSUME_STATS, { consumerGroup: group })
  const progress = progressOf(group, config.consumeEnable, [decodeConsumeStats(body)])
  const isWanted = (name: string): boolean =>
    topic === undefined || name === retryTopicOf(group) || poppedTopicOf(group, name) === topic
  return [{ ...progress, queues: progress.queues.filter((each) => isWanted(each.topic)) }]
}

function progressOf(group: string, isEnabled: boolean | undefined, list: readonly ConsumeStats[]): Progress {
  const queues: QueueBacklog[] = []
  for (const { offsetTable } of list)
    for (const [{ queueId, topic }, { brokerOffset, consumerOffset }] of offsetTable) {
      // A negative offset means that the group has committed nothing in this part of a static topic.
      const committed = consumerOffset < 0 ? undefined : consumerOffset
      const lag = committed === undefined ? undefined : Math.max(brokerOffset - committed, 0)
      const place = { topic, queue: queueId, committed, maxOffset: brokerOffset, member: undefined }
      queues.push({ ...place, lag, ageMs: lag === 0 ? 0 : undefined, stalledMs: undefined })
    }
  return { group, isEnabled, queues, outPerSecond: sumOf(list.map(({ consumeTps }) => consumeTps)) ?? 0 }
}

function lagOf({ queues }: Progress): number {
  return sumOf(queues.map(({ lag }) => lag)) ?? 0
}

/** Subtracts expired messages from a group's lags, and adds the age of the oldest unread messages. */
async function refineLags(
  survey: ReportingCluster,
  { address }: BrokerAddress,
  { group, outPerSecond, queues }: Progress,
  budget: { topics: number },
): Promise<void> {
  const topics = [...new Set(queues.filter(({ lag }) => lag).map(({ topic }) => topic))]
  await mapConcurrently(topics, async (topic) => {
    if (budget.topics-- <= 0) return
    const [stats, times] = await Promise.all([
      statsOf(survey, address, topic),
      unlessRefused(survey.broker(address, RequestCode.QUERY_CONSUME_TIME_SPAN, { group, topic })),
    ])
    const ranges = new Map(Array.from(stats?.offsetTable ?? [], ([{ queueId }, range]) => [queueId, range]))
    const spans = new Map(
      (times ? decodeConsumeTimeSpans(times.body) : []).map((span) => [span.messageQueue.queueId, span]),
    )
    for (const queue of queues.filter((each) => each.topic === topic && each.lag)) {
      const [span, minOffset = 0] = [spans.get(queue.queue), ranges.get(queue.queue)?.minOffset]
      queue.lag = Math.min(queue.lag ?? 0, Math.max(queue.maxOffset - minOffset, 0))
      queue.ageMs = queue.lag === 0 ? 0 : span && unreadAgeMs(span, survey.clock.nowMs())
    }
  })
  // RocketMQ does not report when an offset last moved, so treat a group without recent fetches as stalled.
  if (outPerSecond === 0) for (const queue of queues) queue.stalledMs = queue.ageMs
}

/** Counts a group's dead letters. Undefined if this user may not see them. */
async function deadLetterCountOf(
  survey: ReportingCluster,
  { address }: BrokerAddress,
  group: string,
): Promise<number | undefined> {
  try {
    const { body } = await survey.broker(address, RequestCode.GET_TOPIC_STATS_INFO, {
      topic: dlqTopicOf(group),
    })
    return messagesIn(decodeTopicStats(body))
  } catch (error) {
    if (isForbidden(error)) return undefined
    if (error instanceof ClientError && error.code === 'topicNotExist') return 0
    throw error
  }
}

/** @param only restricts the report to this topic */
function reportOf(progress: Progress, consumers: ConsumerConnection | undefined, only?: string): GroupReport {
  const subscribed = [...(consumers?.subscriptionTable.keys() ?? [])]
    .filter((topic) => !isRetryTopic(topic) && topic === (only ?? topic))
    .map((topic) => noBacklogIn(topic))
  return {
    ...progress,
    isBroadcasting: consumers?.messageModel === 'BROADCASTING',
    inFlight: undefined,
    deadLetters: undefined,
    deadLettersOpen: undefined,
    topics: byTopic([...subscribed, ...progress.queues]),
    members: undefined,
    contradictions: undefined,
  }
}
