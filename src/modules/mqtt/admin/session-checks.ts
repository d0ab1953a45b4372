import type { BrokerAddress, Cluster } from '../../../admin/cluster/cluster.ts'
import { counted } from '../../../admin/output/rows.ts'
import { sessionProblems, sessionsReportOf } from './session-problems.ts'
import type { Report } from '../../../admin/doctor/report.ts'

/** Drops are only a warning: one device that stays away can cause them. */
export async function checkSessions(cluster: Cluster, broker: BrokerAddress, report: Report): Promise<void> {
  const found = await sessionsReportOf(cluster, broker)
  const what = `MQTT sessions of ${broker.brokerName}`
  if (found?.sessions || found?.retained)
    report(
      what,
      `${counted(found.sessions, 'session')} (${found.connected} connected) and ${counted(found.retained, 'retained message')}`,
    )
  for (const { command, finding } of sessionProblems(broker.brokerName, found))
    report(what, `Warning: ${finding} See ${command}`)
}
