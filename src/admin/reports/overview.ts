import { decodeJsonReport } from '../../protocol/body/json-report.ts'
import type { Backlog } from '../../protocol/body/reports.ts'
import { RequestCode, VISIBLE_ONLY } from '../../protocol/frame/request-code.ts'
import {
  DESTINATIONS_MAX,
  type Destination,
  type DestinationReport,
  destinationKeyOf,
  RANKED_FIGURES,
  ranksFor,
  STUCK_MS,
} from '../../protocol/model/destinations.ts'
import { isSystemGroup } from '../../protocol/model/names.ts'
import type { BrokerChoice } from '../cluster/cluster.ts'
import { BEHIND_MS, groupHealthOf } from './group-health.ts'
import { type GroupSummary, groupSummaries } from './group-summaries.ts'
import { byName, maxOf, sumOf } from './merge.ts'
import { type BrokerReports, isUnsupportedRequest, type ReportingCluster } from './reporting-cluster.ts'

/** A topic can be large in sum without being among the largest of each broker, so each is asked for more. */
const CANDIDATES_FACTOR = 5

export type ClusterDestination = Destination & {
  /** The broker of a queue, exchange or session. */
  readonly broker?: string | undefined
  readonly state?: string | undefined
  readonly hasContradiction?: boolean | undefined
}

export interface Overview {
  readonly totals: DestinationReport['totals'] & { areLettersKnown: boolean; areLettersOpen: boolean }
  /** The largest and busiest destinations, the largest backlog first. */
  readonly top: readonly ClusterDestination[]
}

export interface OverviewScope extends BrokerChoice {
  /** The number of destinations for each figure, or of a search. */
  readonly max: number
  readonly contains?: string | undefined
}

/** Fetches each broker's totals and top destinations. RocketMQ and older TernMQ brokers have no report. */
export function destinationReports(
  survey: ReportingCluster,
  { broker, cluster, contains, max }: OverviewScope,
): Promise<BrokerReports<DestinationReport>[]> {
  const fields = {
    contains,
    max: Math.min(contains ? max : max * CANDIDATES_FACTOR, DESTINATIONS_MAX),
    [VISIBLE_ONLY]: true,
  }
  return survey.collect({ broker, cluster }, async ({ address }) => {
    try {
      const { body } = await survey.broker(address, RequestCode.TERN_REPORT_DESTINATIONS, fields)
      return [decodeJsonReport<DestinationReport>(body)]
    } catch (error) {
      if (isUnsupportedRequest(error)) return []
      throw error
    }
  })
}

/** Adds the consumer groups to the brokers' reports, and selects the cluster's top destinations. */
export async function overviewOf(
  survey: ReportingCluster,
  scope: OverviewScope,
  parts: readonly BrokerReports<DestinationReport>[],
): Promise<Overview> {
  const all = await groupSummaries(survey, { broker: scope.broker, cluster: scope.cluster }, 'ages')
  const summaries = all.filter(({ group }) => !isSystemGroup(group))
  const groups = summaries.map(destinationOfGroup)
  const amounts = [...groups, ...parts.flatMap(({ reports }) => reports.map(({ totals }) => totals))]
  const totalOf = (name: keyof DestinationReport['totals']): number =>
    sumOf(amounts.map((each) => each[name])) ?? 0
  const totals = {
    ...{ backlog: totalOf('backlog'), deadLetters: totalOf('deadLetters'), bytes: totalOf('bytes') },
    areLettersKnown: summaries.every(({ deadLetters }) => deadLetters !== undefined),
    areLettersOpen: summaries.every(
      ({ deadLetters, deadLettersOpen }) => !deadLetters || deadLettersOpen !== undefined,
    ),
  }
  // Select before topics get the backlog of their groups, which would list each backlog twice.
  const top = topOf([...groups, ...mergedDestinations(parts)], scope)
  return { totals, top: withGroups(top, summaries) }
}

/** Selects the first `max` destinations for each figure, or the closest matches of a search. */
export function topOf(
  all: readonly ClusterDestination[],
  { contains, max }: OverviewScope,
): ClusterDestination[] {
  const tops = ranksFor(contains).flatMap((rank) =>
    all
      .filter((each) => rank(each) > 0)
      .sort((one, other) => rank(other) - rank(one))
      .slice(0, max),
  )
  return [...new Set(tops)]
}

/** Adds up each topic over its brokers. A queue or session of the same name on another broker is another one. */
export function mergedDestinations(parts: readonly BrokerReports<DestinationReport>[]): ClusterDestination[] {
  const placed = parts.map(({ broker, reports }) => ({
    broker,
    reports: reports
      .flatMap(({ top }) => top)
      .map(
        (each): ClusterDestination =>
          each.kind === 'topic' ? each : { ...each, broker: broker.brokerName, state: stateOf(each) },
      ),
  }))
  return byName(placed, (each) => `${destinationKeyOf(each)} ${each.broker}`).map(([, copies]) => {
    const sums = RANKED_FIGURES.map((name) => [name, sumOf(copies.map(({ report }) => report[name]))])
    return { ...copies[0]?.report, ...Object.fromEntries(sums) }
  })
}

function stateOf({
  backlog = 0,
  consumers,
  deadLetters,
  kind,
  ageMs,
  stalledMs = 0,
}: Destination): string | undefined {
  if (consumers === undefined || deadLetters) return undefined
  if (stalledMs >= STUCK_MS) return 'stuck'
  if (consumers > 0) return backlog > 0 && (ageMs ?? 0) >= BEHIND_MS ? 'behind' : 'ok'
  if (kind === 'session') return 'offline'
  return backlog > 0 ? 'noMembers' : 'idle'
}

function destinationOfGroup(summary: GroupSummary): ClusterDestination {
  const { ageMs, contradictions, deadLetters, deadLettersOpen, group, lag, members, outPerSecond } = summary
  return {
    kind: 'group',
    name: group,
    backlog: lag,
    ageMs,
    outPerSecond,
    consumers: members?.length,
    deadLetters: deadLettersOpen ?? deadLetters,
    state: groupHealthOf(summary, STUCK_MS),
    hasContradiction: contradictions && contradictions.length > 0,
  }
}

/** Gives the topics among the destinations the backlog of their groups. */
function withGroups(
  all: readonly ClusterDestination[],
  groups: readonly GroupSummary[],
): ClusterDestination[] {
  const byTopic = new Map(all.map(({ name }): [string, Backlog[]] => [name, []]))
  for (const { topics } of groups) for (const each of topics) byTopic.get(each.topic)?.push(each)
  return all.map((topic) => {
    if (topic.kind !== 'topic') return topic
    const backlogs = byTopic.get(topic.name) ?? []
    const [backlog, ageMs] = [
      sumOf(backlogs.map(({ lag }) => lag)),
      maxOf(backlogs.map((each) => each.ageMs)),
    ]
    return { ...topic, backlog, ageMs, consumers: backlogs.length }
  })
}
