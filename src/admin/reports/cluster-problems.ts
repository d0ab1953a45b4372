import { MqError, messageOf } from '../../base/errors.ts'
import { pushAll } from '../../base/lists.ts'
import { isSystemGroup } from '../../protocol/model/names.ts'
import type { BrokerChoice } from '../cluster/cluster.ts'
import { mapConcurrently } from '../cluster/many-requests.ts'
import { blockedQueuesOfGroup } from '../groups/blocked-queues.ts'
import type { ModuleTools } from '../verb.ts'
import { brokerProblems, namesrvProblems, parkedMessageProblems } from './broker-problems.ts'
import { brokerSummaries } from './broker-summaries.ts'
import { destinationProblemsAt } from './destination-problems.ts'
import { differenceProblems } from './difference-problems.ts'
import { groupHealthOf } from './group-health.ts'
import { groupProblems } from './group-problems.ts'
import { groupSummaries, queuesOf } from './group-summaries.ts'
import { type Problem, problemKinds } from './problem.ts'
import type { ReportingCluster } from './reporting-cluster.ts'
import { catalogueProblems } from './topologies.ts'

const PROBLEMS_PER_KIND_MAX = 20

/** Returns a cluster's problems, the worst first, and the number of problems that were omitted. */
export async function clusterProblems(
  survey: ReportingCluster,
  { broker, cluster }: BrokerChoice,
  stuckMs: number,
  modules: readonly Pick<ModuleTools, 'problems'>[],
): Promise<{ problems: Problem[]; leftOut: number }> {
  const choice = { broker, cluster }
  // Do not fail if no broker responds, because that is itself a problem to report.
  const orNone = (error: unknown): never[] => {
    if (!(error instanceof MqError)) throw error
    survey.warn(`groups and transactions are not checked: ${messageOf(error)}`)
    return []
  }
  await survey.selectedBrokers(choice)
  const [namesrvs, brokers, groups, ofStores, users, ofCatalogues] = await Promise.all([
    namesrvProblems(survey),
    brokerSummaries(survey, choice),
    groupSummaries(survey, choice, 'ages').catch(orNone),
    survey
      .collect(choice, async (each) => {
        const problems = await parkedMessageProblems(survey, each)
        pushAll(problems, (await destinationProblemsAt(survey, each, stuckMs)) ?? [])
        for (const tools of modules) pushAll(problems, (await tools.problems?.(survey, each)) ?? [])
        return problems
      })
      .catch(orNone),
    differenceProblems(survey, choice),
    catalogueProblems(survey, choice),
  ])
  const ofGroups = await mapConcurrently(groups, async (summary) => {
    if (isSystemGroup(summary.group)) return []
    if (groupHealthOf(summary, stuckMs) !== 'stuck') return groupProblems(summary, stuckMs)
    const scope = { ...choice, group: summary.group }
    const detailed = (await groupSummaries(survey, scope, 'queues').catch(orNone))[0] ?? summary
    const context = { cluster: survey, warn: (text: string) => survey.warn(text) }
    return groupProblems(
      detailed,
      stuckMs,
      await blockedQueuesOfGroup(context, queuesOf(detailed)).catch(orNone),
    )
  })
  const all = [
    ...namesrvs,
    ...(await brokerProblems(survey, brokers)),
    ...ofGroups.flat(),
    ...ofStores.flatMap(({ reports }) => reports),
    ...users,
    ...ofCatalogues,
  ].sort(worstFirst)
  const counts = new Map<string, number>()
  const problems = all.filter(({ kind }) => {
    counts.set(kind, (counts.get(kind) ?? 0) + 1)
    return (counts.get(kind) ?? 0) <= PROBLEMS_PER_KIND_MAX
  })
  return { problems, leftOut: all.length - problems.length }
}

function worstFirst(one: Problem, other: Problem): number {
  return (
    Number(other.severity === 'critical') - Number(one.severity === 'critical') ||
    problemKinds.indexOf(one.kind) - problemKinds.indexOf(other.kind) ||
    (other.count ?? 0) - (one.count ?? 0)
  )
}
