import { utcText } from '../base/host/utc-text.ts'
import type { Alert, AlertEnd } from '../protocol/body/alerts.ts'

/** The cluster and broker name of an alert's sender. Replicas of one broker share both names. */
export interface AlertOrigin {
  readonly cluster: string
  readonly broker: string
}

/** A notification that an alert has started or ended, for the log and the webhook (docs/tools/alerts.md). */
export interface AlertNotice
  extends AlertOrigin,
    Omit<Alert, 'slaveId' | 'sinceMs' | 'isSent' | 'endedMs' | 'end'> {
  /** Identifies the problem. The id is the same when firing and resolved, and each time the problem recurs. */
  readonly id: string
  readonly status: 'firing' | 'resolved'
  readonly since: string
  readonly ended?: string
  readonly reason?: AlertEnd
}

export function firingNoticeOf(alert: Alert, { broker, cluster }: AlertOrigin): AlertNotice {
  const { command, finding, kind, limit, severity, sinceMs, subject, unit, value } = alert
  const id = [cluster, broker, kind, subject].join('/')
  const since = utcText(sinceMs)
  return {
    ...{ id, status: 'firing', kind, severity, cluster, broker, subject },
    ...{ value, limit, unit, since, finding, command },
  }
}

/** Returns the `resolved` notice of an alert, or undefined while the alert is open. */
export function resolvedNoticeOf(alert: Alert, origin: AlertOrigin): AlertNotice | undefined {
  const { end: reason, endedMs = 0 } = alert
  return (
    reason && {
      ...firingNoticeOf(alert, origin),
      status: 'resolved',
      ended: utcText(endedMs),
      reason,
    }
  )
}

const END_REASON_TEXTS: Readonly<Record<AlertEnd, string>> = {
  solved: 'The problem is solved.',
  gone: 'It was deleted or replaced.',
  ignored: 'The setting alertIgnore now leaves it out.',
}

/** Formats a notice as one human-readable line. */
export function formatNotice({ command, finding, kind, reason, severity, subject }: AlertNotice): string {
  return reason
    ? `RESOLVED ${kind} ${subject}: ${END_REASON_TEXTS[reason]}`
    : `${severity.toUpperCase()} ${kind}: ${finding} Run: ${command}`
}

/** Groups notices by kind and status, under keys such as `backlog firing`. */
export function byKindAndStatus(notices: readonly AlertNotice[]): Map<string, AlertNotice[]> {
  const lists = new Map<string, AlertNotice[]>()
  for (const notice of notices) {
    const key = `${notice.kind} ${notice.status}`
    const list = lists.get(key) ?? []
    lists.set(key, list)
    list.push(notice)
  }
  return lists
}
