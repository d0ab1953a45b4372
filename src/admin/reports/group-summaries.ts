import { ClientError } from '../../client/client-error.ts'
import type { Contradiction } from '../../protocol/body/consumer-connection.ts'
import {
  addBacklog,
  type Backlog,
  type GroupReport,
  type MemberReport,
  noBacklog,
  type QueueBacklog,
  type ReportDetail,
  type TopicBacklog,
} from '../../protocol/body/reports.ts'
import { isRetryTopic } from '../../protocol/model/names.ts'
import { groupReportsAt } from './broker-reports.ts'
import { byName, byTopic, maxOf, type Placed, sumOf } from './merge.ts'
import type { Scope, Survey } from './survey.ts'

/** A group on all brokers. Its backlog is without its retry topics. Undefined means unknown. */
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
  /** As the brokers have reported them. */
  readonly parts: readonly Placed<GroupReport>[]
}

export interface GroupMember extends MemberReport {
  /** Names of the brokers that it is connected to. */
  readonly brokers: string[]
}

/**
 * The groups of a cluster, sorted by name.
 * @throws ClientError groupNotExist if the scope names a group that no broker has
 */
export async function groupSummaries(
  survey: Survey,
  scope: Scope,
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

/** A group from the reports of its brokers. */
export function summaryOf(group: string, parts: readonly Placed<GroupReport>[]): GroupSummary {
  const reports = parts.map(({ report }) => report)
  const isBroadcasting = reports.some((report) => report.isBroadcasting)
  // a broker without the members that broadcast can have offsets from an earlier time
  const all = reports
    .flatMap(({ topics }) => topics)
    .map((each) => (isBroadcasting ? { ...each, ...noBacklog() } : each))
  const topics = byTopic(all.filter(({ topic }) => !isRetryTopic(topic)))
  const total = noBacklog()
  for (const each of topics) addBacklog(total, each)
  const retryLag = sumOf(all.filter(({ topic }) => isRetryTopic(topic)).map(({ lag }) => lag))
  const known = reports.flatMap(({ contradictions }) => (contradictions ? [contradictions] : []))
  const isOpenKnown = reports.every(({ deadLettersOpen }) => deadLettersOpen !== undefined)
  return {
    group,
    lag: total.lag,
    ageMs: total.ageMs,
    stalledMs: total.stalledMs,
    isEnabled: reports.some(({ isEnabled }) => isEnabled === false) ? false : reports[0]?.isEnabled,
    isBroadcasting,
    outPerSecond: sumOf(reports.map(({ outPerSecond }) => outPerSecond)),
    retryLag: retryLag ?? (total.lag === undefined ? undefined : 0),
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

/** Most members are connected to all brokers. */
function membersOf(parts: readonly Placed<GroupReport>[]): GroupMember[] {
  const found = new Map<string, GroupMember>()
  for (const { broker, report } of parts) {
    // by mistake, two members can have the same id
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
  // a broker that has not seen a pull yet, such as a slave, does not know who has which queue
  return members.every(({ queues }) => queues === 0)
    ? members.map((each) => ({ ...each, queues: undefined }))
    : members
}
