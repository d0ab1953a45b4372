import type { BrokerAddress } from '../admin/cluster/servers.ts'
import { ternmqCommand } from '../admin/output/shell-words.ts'
import {
  backlogProblems,
  deadLetterProblems,
  noMembersProblems,
  unreadText,
} from '../admin/reports/group-problems.ts'
import { type GroupSummary, summaryOf } from '../admin/reports/group-summaries.ts'
import type { AlertKind } from '../protocol/body/alerts.ts'
import type { GroupReport } from '../protocol/body/reports.ts'
import { STUCK_MS } from '../protocol/model/destinations.ts'
import type { AlertSettings } from './alert-settings.ts'
import { type AlertReading, ratioOf, readingsOf, stateBelowLimit } from './reading.ts'

export const GROUP_KINDS: readonly AlertKind[] = ['stuck', 'noMembers', 'backlog', 'deadLetters']

type Limits = Pick<AlertSettings, 'alertBacklogMessages' | 'alertBacklogAgeMs' | 'alertDeadLetters'>

/** Returns the health check results for a consumer group, computed from this broker's report on the group. */
export function groupReadings(broker: BrokerAddress, report: GroupReport, limits: Limits): AlertReading[] {
  const subject = report.group
  const summary = summaryOf(subject, [{ broker, report }])
  return [
    ...readingsOf(['stuck'], subject, backlogProblems(summary, STUCK_MS, [])),
    { kind: 'noMembers', subject, state: membersState(summary) },
    { kind: 'backlog', subject, state: backlogState(summary, limits) },
    { kind: 'deadLetters', subject, state: deadLetterState(summary, limits.alertDeadLetters) },
  ]
}

function membersState(summary: GroupSummary): AlertReading['state'] {
  const [problem] = noMembersProblems(summary)
  if (!problem) return 'fine'
  const { command, count: value, finding, severity } = problem
  return { severity, value, limit: 1, unit: 'messages', finding, command }
}

function backlogState(summary: GroupSummary, limits: Limits): AlertReading['state'] {
  const { ageMs = 0, group, lag = 0 } = summary
  const { alertBacklogAgeMs, alertBacklogMessages } = limits
  const [ofLag, ofAge] = [ratioOf(lag, alertBacklogMessages), ratioOf(ageMs, alertBacklogAgeMs)]
  if (ofLag < 1 && ofAge < 1) return stateBelowLimit(Math.max(ofLag, ofAge))
  const figures =
    ofLag >= 1
      ? { value: lag, limit: alertBacklogMessages, unit: 'messages' }
      : { value: Math.floor(ageMs / 1000), limit: Math.floor(alertBacklogAgeMs / 1000), unit: 'seconds' }
  const finding = `Group ${group} has ${unreadText(summary)}.`
  return { severity: 'warning', ...figures, finding, command: ternmqCommand('group', 'queues', group) }
}

function deadLetterState(summary: GroupSummary, limit: number): AlertReading['state'] {
  const [problem] = deadLetterProblems(summary)
  const ratio = ratioOf(problem?.count ?? 0, limit)
  if (!problem || ratio < 1) return stateBelowLimit(ratio)
  const { command, count: value, finding, severity } = problem
  return { severity, value, limit, unit: 'messages', finding, command }
}
