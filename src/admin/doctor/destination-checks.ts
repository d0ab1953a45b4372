import { STUCK_MS } from '../../protocol/model/destinations.ts'
import { isSystemGroup } from '../../protocol/model/names.ts'
import type { BrokerAddress } from '../cluster/cluster.ts'
import { groupReportsAt } from '../reports/broker-reports.ts'
import { destinationProblemsAt } from '../reports/destination-problems.ts'
import { backlogProblems } from '../reports/group-problems.ts'
import { summaryOf } from '../reports/group-summaries.ts'
import { ReportingCluster } from '../reports/reporting-cluster.ts'
import type { VerbContext } from '../verb.ts'
import type { Report } from './report.ts'

const ROWS_MAX = 10

/** Warns of stuck consumers, unroutable messages and takeovers. None fails, because a long job looks stuck too. */
export async function checkDestinations(
  context: VerbContext,
  broker: BrokerAddress,
  report: Report,
): Promise<void> {
  const survey = new ReportingCluster(context)
  const problems = await destinationProblemsAt(survey, broker, STUCK_MS)
  if (!problems) return
  const groups = await groupReportsAt(survey, broker, {}, 'ages')
  for (const each of groups.filter(({ group }) => !isSystemGroup(group)))
    for (const problem of backlogProblems(summaryOf(each.group, [{ broker, report: each }]), STUCK_MS, []))
      if (problem.kind === 'stuck') problems.push(problem)
  for (const [index, { command, finding, kind }] of problems.entries()) {
    if (problems[index - ROWS_MAX]?.kind === kind) continue
    report(`clients of ${broker.brokerName}`, `Warning: ${finding} See ${command}`)
  }
}
