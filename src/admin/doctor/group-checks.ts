import { ClientError } from '../../client/client-error.ts'
import { type BrokerAddress, isForbidden } from '../cluster/cluster.ts'
import { counted } from '../output/rows.ts'
import type { VerbContext } from '../verb.ts'
import { checkBacklogs } from './backlog-checks.ts'
import { groupsAt } from './broker-groups.ts'
import { checkMembers } from './member-checks.ts'
import { type Report, SKIPPED } from './report.ts'

/** Checks the consumer groups of these masters. */
export async function checkGroups(
  context: VerbContext,
  masters: readonly BrokerAddress[],
  report: Report,
): Promise<void> {
  const { cluster } = context
  const findings: Parameters<Report>[] = []
  const collect: Report = (...finding) => void findings.push(finding)
  try {
    const brokers = await Promise.all(masters.map((master) => groupsAt(cluster, master)))
    await checkMembers(cluster, brokers, collect)
    await Promise.all(brokers.map((broker) => checkBacklogs(context, broker, collect)))
    const count = new Set(brokers.flatMap(({ names }) => names)).size
    if (findings.length === 0 && brokers.length > 0)
      report('consumer groups', `no problem with members or backlogs in ${counted(count, 'group')}`)
  } catch (error) {
    if (!(error instanceof ClientError)) throw error
    if (isForbidden(error))
      report('consumer groups', `not checked, because this user may not: ${error.message}`, SKIPPED)
    else report('consumer groups', `could not be checked: ${error.message}`, 'check the other findings first')
  }
  for (const finding of findings.toSorted(([one], [other]) => one.localeCompare(other))) report(...finding)
}
