import { ClientError } from '../../client/client-error.ts'
import { type BrokerAddress, isForbidden } from '../cluster/cluster.ts'
import { countText } from '../output/rows.ts'
import type { VerbContext } from '../verb.ts'
import { checkBacklogs } from './backlog-checks.ts'
import { groupsAt } from './broker-groups.ts'
import { checkMembers } from './member-checks.ts'
import { NO_PERMISSION_REMEDY, type Report } from './report.ts'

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
      report('consumer groups', `no problem with members or backlogs in ${countText(count, 'group')}`)
  } catch (error) {
    if (!(error instanceof ClientError)) throw error
    if (isForbidden(error))
      report(
        'consumer groups',
        `not checked, because this user may not: ${error.message}`,
        NO_PERMISSION_REMEDY,
      )
    else report('consumer groups', `could not be checked: ${error.message}`, 'check the other findings first')
  }
  for (const finding of findings.toSorted(([one], [other]) => one.localeCompare(other))) report(...finding)
}
