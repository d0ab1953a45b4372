import type { BrokerAddress } from '../cluster/cluster.ts'
import { differenceProblems } from '../reports/difference-problems.ts'
import { ReportingCluster } from '../reports/reporting-cluster.ts'
import { weakDenials } from '../users/weak-denials.ts'
import type { VerbContext } from '../verb.ts'
import type { Report } from './report.ts'

/** Checks that all servers have the same catalogue, users and policies. Reports Deny policies that block too little. */
export async function checkUsers(
  context: VerbContext,
  masters: readonly BrokerAddress[],
  report: Report,
): Promise<void> {
  if (masters.length === 0) return
  for (const { command, finding, kind, user } of await differenceProblems(new ReportingCluster(context), {}))
    if (kind !== 'userDiffers') report('catalogue', finding, `see: ${command}`)
    else
      report(
        `user ${user}`,
        finding,
        `compare the servers: ${command}. For a NameServer, add --broker with its address`,
      )
  const weak = await Promise.all(masters.map(({ address }) => weakDenials(context.cluster, address)))
  // A Deny that leaves some access open can be intentional, so it does not fail the command.
  for (const [finding, todo] of new Map(weak.flat().map((each) => [each.finding, each.todo])))
    report('policies', finding, `if that is not intended, ${todo}`, 'skipped')
}
