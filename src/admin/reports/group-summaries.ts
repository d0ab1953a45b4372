import { pushAll } from '../../base/lists.ts'
import { ClientError } from '../../client/client-error.ts'
import type { Contradiction } from '../../protocol/body/consumer-connection.ts'
import {
  addBacklog,
  type Backlog,
  type GroupReport,
  type MemberReport,
  noBacklog,
  noBacklogIn,
  type QueueBacklog,
  type ReportDetail,
  type TopicBacklog,
} from '../../protocol/body/reports.ts'
import { isRetryTopic } from '../../protocol/model/names.ts'
import { groupReportsAt } from './broker-reports.ts'
import { byName, byTopic, type FromBroker, maxOf, sumOf } from './merge.ts'
import type { ReportingCluster, ReportScope } from './reporting-cluster.ts'

/** A consumer group, summed over all brokers. The backlog excludes retry topics. Undefined fields are unknown. */
export interface GroupSummary extends Backlog {
  readonly group: string
  readonly isEnabled: boolean | undefined
  readonly isBroadcasting: boolean
  readonly outPerSecond: number | undefined
  readonly retryLag: number | undefined
  readonly inFlight: number | undefined
  readonly inFlightMs: number | undefined
  readonly deadLetters: number | undefined
  readonly deadLettersOpen: number | undefined
  readonly topics: readonly TopicBacklog[]
  readonly members: readonly GroupMember[] | undefined
  readonly contradictions: readonly Contradiction[] | undefined
  /** The group's reports from the individual brokers. */
  readonly parts: readonly FromBroker<GroupReport>[]
}

export interface GroupMember extends MemberReport {
  /** Names of the brokers that the member is connected to. */
  readonly brokers: string[]
}

/**
 * The groups of a cluster, sorted by name.
 * @throws ClientError groupNotExist if the scope names a group that no broker has
 */
export async function groupSummaries(
  survey: ReportingCluster,
  scope: ReportScope,
  detail: ReportDetail,
): Promise<GroupSummary[]> {
  const parts = await survey.collect(scope, (broker) => groupReportsAt(survey, broker, scope, detail))
  const summaries = byName(parts, ({ group }) => group).map(([group, placed]) => summaryOf(group, placed))
  if (scope.group !== undefined && summaries.length === 0)
    throw new ClientError('groupNotExist', `group ${scope.group} does not exist`)
  return summaries
}

/** The queues of a group on all brokers, each with the id of its member. */
export function queuesOf({
  parts,
}: GroupSummary): (QueueBacklog & { broker: string; client: string | undefined })[] {
  return parts.flatMap(({ broker, report }) =>
    report.queues.map((queue) => ({
      ...queue,
      broker: broker.brokerName,
      client: report.members?.[queue.member ?? -1]?.client,
    })),
  )
}

/** Merges the brokers' reports about one consumer group. */
export function summaryOf(group: string, parts: readonly FromBroker<GroupReport>[]): GroupSummary {
  const reports = parts.map(({ report }) => report)
  const isBroadcasting = reports.some((report) => report.isBroadcasting)
  const reported: TopicBacklog[] = []
  for (const { topics } of reports) pushAll(reported, topics)
  // Ignore the backlog of a broadcasting group: a broker to which no member is connected can have stale offsets.
  const all = isBroadcasting ? reported.map(({ topic }) => noBacklogIn(topic)) : reported
  const [total, retries] = [noBacklog(), noBacklog()]
  for (const each of all) addBacklog(isRetryTopic(each.topic) ? retries : total, each)
  const topics = (reports.length === 1 ? all : byTopic(all)).filter(({ topic }) => !isRetryTopic(topic))
  const known = reports.map(({ contradictions }) => contradictions).filter((list) => list !== undefined)
  const isOpenKnown = reports.every(({ deadLettersOpen }) => deadLettersOpen !== undefined)
  return {
    group,
    lag: total.lag,
    ageMs: total.ageMs,
    stalledMs: total.stalledMs,
    isEnabled: reports.some(({ isEnabled }) => isEnabled === false) ? false : reports[0]?.isEnabled,
    isBroadcasting,
    outPerSecond: sumOf(reports.map(({ outPerSecond }) => outPerSecond)),
    retryLag: retries.lag ?? (total.lag === undefined ? undefined : 0),
    inFlight: sumOf(reports.map(({ inFlight }) => inFlight)),
    inFlightMs: maxOf(reports.map(({ inFlightMs }) => inFlightMs)),
    deadLetters: sumOf(reports.map(({ deadLetters }) => deadLetters)),
    deadLettersOpen: isOpenKnown ? sumOf(reports.map(({ deadLettersOpen }) => deadLettersOpen)) : undefined,
    topics: topics.sort((one, other) => (one.topic < other.topic ? -1 : 1)),
    members: reports.some(({ members }) => members) ? membersOf(parts) : undefined,
    contradictions: known.find((list) => list.length > 0) ?? known[0],
    parts,
  }
}

/** Merges the lists of a consumer group's members from all brokers, listing each member once. */
function membersOf(parts: readonly FromBroker<GroupReport>[]): GroupMember[] {
  const found = new Map<string, GroupMember>()
  for (const { broker, report } of parts) {
    // Count repeated ids, because a misconfiguration can give two members the same id.
    const seen = new Map<string, number>()
    for (const member of report.members ?? []) {
      const count = (seen.get(member.client) ?? 0) + 1
      seen.set(member.client, count)
      const key = `${member.client} ${count}`
      const known = found.get(key)
      if (!known) {
        found.set(key, { ...member, brokers: [broker.brokerName] })
        continue
      }
      addBacklog(known, member)
      known.queues = sumOf([known.queues, member.queues])
      known.inFlight = sumOf([known.inFlight, member.inFlight])
      known.inFlightMs = maxOf([known.inFlightMs, member.inFlightMs])
      known.brokers.push(broker.brokerName)
    }
  }
  const members = [...found].sort(([one], [other]) => (one < other ? -1 : 1)).map(([, member]) => member)
  // A broker that has not seen a pull yet, such as a slave, does not know which member has which queue.
  return members.every(({ queues }) => queues === 0)
    ? members.map((each) => ({ ...each, queues: undefined }))
    : members
}
