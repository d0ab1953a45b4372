import type { BrokerAddress, Cluster } from '../../../admin/cluster/cluster.ts'
import type { Report } from '../../../admin/doctor/report.ts'
import { countText } from '../../../admin/output/rows.ts'
import { masterReportOf } from '../../../admin/reports/master-report.ts'
import type { ModuleTools } from '../../../admin/verb.ts'
import type { SessionsReport } from '../model/types/admin-reports.ts'
import { sessionCalls } from './calls.ts'
import { sessionProblems } from './session-problems.ts'

export const mqttTools: ModuleTools = {
  problems: async (cluster, broker) =>
    sessionProblems(broker.brokerName, await sessionsReportOf(cluster, broker)),
  checkMaster: checkSessions,
  fileParts: async () => (await import('./device-parts.ts')).deviceParts,
  async uncopiedMessages(cluster, broker) {
    const { retained = 0, sessions = 0 } = (await sessionsReportOf(cluster, broker)) ?? {}
    const name = `of MQTT (${countText(sessions, 'session')} and ${retained} retained on ${broker.brokerName})`
    const reason =
      'MQTT sessions and retained messages are not copied. To keep them, move the whole store with ternmq backup.'
    return sessions + retained > 0 ? [{ name, reason }] : []
  },
  variants: { Mqtt: async () => (await import('./commands/topic-variants.ts')).topicVariants },
}

/** The doctor's MQTT check. Dropped messages are only a warning, because one offline device can cause them. */
async function checkSessions(cluster: Cluster, broker: BrokerAddress, report: Report): Promise<void> {
  const found = await sessionsReportOf(cluster, broker)
  const what = `MQTT sessions of ${broker.brokerName}`
  if (found?.sessions || found?.retained)
    report(
      what,
      `${countText(found.sessions, 'session')} (${found.connected} connected) and ${countText(found.retained, 'retained message')}`,
    )
  for (const { command, finding } of sessionProblems(broker.brokerName, found))
    report(what, `Warning: ${finding} See ${command}`)
}

function sessionsReportOf(cluster: Cluster, broker: BrokerAddress): Promise<SessionsReport | undefined> {
  return masterReportOf(cluster, broker, sessionCalls.TERN_REPORT_SESSIONS)
}
