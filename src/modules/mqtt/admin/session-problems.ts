import { countText, spanText } from '../../../admin/output/rows.ts'
import { ternmqCommand } from '../../../admin/output/shell-words.ts'
import type { Problem } from '../../../admin/reports/problem.ts'
import type { SessionsReport } from '../model/types/admin-reports.ts'

/** Dropped messages are reported as a problem for this long after the last drop. */
const RECENT_MS = 15 * 60_000

/** Reports messages that were dropped at broker limits, but not those that expired or were denied. */
export function sessionProblems(broker: string, report: SessionsReport | undefined): Problem[] {
  if (report?.limitAgeMs === undefined || report.limitAgeMs > RECENT_MS) return []
  const { backlog = 0, slow = 0, tooLarge = 0 } = report.drops
  const { overLimit = 0 } = report.refusals
  const causes = Object.entries({
    'at a full backlog': backlog,
    'with QoS 0 for a slow subscriber': slow,
    'too large for the subscriber': tooLarge,
    'refused at a limit': overLimit,
  }).flatMap(([cause, count]) => (count > 0 ? `${count} ${cause}` : []))
  const count = backlog + slow + tooLarge + overLimit
  const finding = `${broker} has dropped ${countText(count, 'MQTT message')}, the last ${spanText(report.limitAgeMs)} ago: ${causes.join(', ')}.`
  const words = count > overLimit ? ['session', 'list', '--sort', 'dropped'] : ['mqtt', 'status']
  const command = ternmqCommand(...words, '--broker', broker)
  return [{ severity: 'warning', kind: 'droppedMessages', broker, count, finding, command }]
}
