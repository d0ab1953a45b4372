import type { BrokerAddress } from '../admin/cluster/servers.ts'
import { ternmq } from '../admin/output/shell-words.ts'
import { letterProblems, noMembersProblems, unreadText } from '../admin/reports/group-problems.ts'
import { type GroupSummary, summaryOf } from '../admin/reports/group-summaries.ts'
import type { AlertKind } from '../protocol/body/alerts.ts'
import type { GroupReport } from '../protocol/body/reports.ts'
import type { AlertSettings } from './alert-settings.ts'
import type { Reading } from './reading.ts'
import { ratioOf, stateBelow } from './reading.ts'

export const GROUP_KINDS: readonly AlertKind[] = ['noMembers', 'backlog', 'deadLetters']

type Limits = Pick<AlertSettings, 'alertBacklogMessages' | 'alertBacklogAgeMs' | 'alertDeadLetters'>

/** The readings of a group, from the report that `cluster problems` would get from this broker. */
export function groupReadings(broker: BrokerAddress, report: GroupReport, limits: Limits): Reading[] {
  const subject = report.group
  const summary = summaryOf(subject, [{ broker, report }])
  return [
    { kind: 'noMembers', subject, state: membersState(summary) },
    { kind: 'backlog', subject, state: backlogState(summary, limits) },
    { kind: 'deadLetters', subject, state: lettersState(summary, limits.alertDeadLetters) },
  ]
}

function membersState(summary: GroupSummary): Reading['state'] {
  const [problem] = noMembersProblems(summary)
  if (!problem) return 'fine'
  const { command, count: value, finding, severity } = problem
  return { severity, value, limit: 1, unit: 'messages', finding, command }
}

function backlogState(summary: GroupSummary, limits: Limits): Reading['state'] {
  const { ageMs = 0, group, lag = 0 } = summary
  const { alertBacklogAgeMs, alertBacklogMessages } = limits
  const [ofLag, ofAge] = [ratioOf(lag, alertBacklogMessages), ratioOf(ageMs, alertBacklogAgeMs)]
  if (ofLag < 1 && ofAge < 1) return stateBelow(Math.max(ofLag, ofAge))
  const figures =
    ofLag >= 1
      ? { value: lag, limit: alertBacklogMessages, unit: 'messages' }
      : { value: Math.floor(ageMs / 1000), limit: Math.floor(alertBacklogAgeMs / 1000), unit: 'seconds' }
  const finding = `Group ${group} has ${unreadText(summary)}.`
  return { severity: 'warning', ...figures, finding, command: ternmq('group', 'queues', group) }
}

function lettersState(summary: GroupSummary, limit: number): Reading['state'] {
  const [problem] = letterProblems(summary)
  const ratio = ratioOf(problem?.count ?? 0, limit)
  if (!problem || ratio < 1) return stateBelow(ratio)
  const { command, count: value, finding, severity } = problem
  return { severity, value, limit, unit: 'messages', finding, command }
}
