import { MqError, messageOf } from '../../base/errors.ts'
import { pushAll } from '../../base/lists.ts'
import { isSystemGroup } from '../../protocol/model/names.ts'
import type { BrokerChoice } from '../cluster/cluster.ts'
import { mapTogether } from '../cluster/many-requests.ts'
import { holdsOfGroup } from '../groups/held-queues.ts'
import type { ModuleTools } from '../verb.ts'
import { brokerProblems, namesrvProblems, parkedProblems } from './broker-problems.ts'
import { brokerSummaries } from './broker-summaries.ts'
import { differenceProblems } from './difference-problems.ts'
import { stateOf } from './group-health.ts'
import { groupProblems } from './group-problems.ts'
import { groupSummaries, queuesOf } from './group-summaries.ts'
import { type Problem, problemKinds } from './problem.ts'
import type { Survey } from './survey.ts'
import { catalogueProblems } from './topologies.ts'

const OF_A_KIND_MAX = 20

/** The problems of a cluster, the worst first, and the number of those that are left out. */
export async function clusterProblems(
  survey: Survey,
  { broker, cluster }: BrokerChoice,
  stuckMs: number,
  modules: readonly Pick<ModuleTools, 'problems'>[],
): Promise<{ problems: Problem[]; leftOut: number }> {
  const choice = { broker, cluster }
  // if no broker responds, report that as a problem
  const orNone = (error: unknown): never[] => {
    if (!(error instanceof MqError)) throw error
    survey.warn(`groups and transactions are not checked: ${messageOf(error)}`)
    return []
  }
  await survey.chosen(choice)
  const [namesrvs, brokers, groups, ofStores, users, ofCatalogues] = await Promise.all([
    namesrvProblems(survey),
    brokerSummaries(survey, choice),
    groupSummaries(survey, choice, 'ages').catch(orNone),
    survey
      .collect(choice, async (each) => {
        const problems = await parkedProblems(survey, each)
        for (const tools of modules) pushAll(problems, (await tools.problems?.(survey, each)) ?? [])
        return problems
      })
      .catch(orNone),
    differenceProblems(survey, choice),
    catalogueProblems(survey, choice),
  ])
  const ofGroups = await mapTogether(groups, async (summary) => {
    if (isSystemGroup(summary.group)) return []
    if (stateOf(summary, stuckMs) !== 'stuck') return groupProblems(summary, stuckMs)
    const scope = { ...choice, group: summary.group }
    const detailed = (await groupSummaries(survey, scope, 'queues').catch(orNone))[0] ?? summary
    const context = { cluster: survey, warn: (text: string) => survey.warn(text) }
    return groupProblems(detailed, stuckMs, await holdsOfGroup(context, queuesOf(detailed)).catch(orNone))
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
    return (counts.get(kind) ?? 0) <= OF_A_KIND_MAX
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
