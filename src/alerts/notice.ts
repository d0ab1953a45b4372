import { utcText } from '../base/host/utc-text.ts'
import type { Alert, AlertEnd } from '../protocol/body/alerts.ts'

/** The broker that has an alert. Its replicas have the same names. */
export interface Origin {
  readonly cluster: string
  readonly broker: string
}

/** The start or the end of an alert, as the log and the webhook get it (docs/tools/alerts.md). */
export interface Notice extends Origin, Omit<Alert, 'slaveId' | 'sinceMs' | 'isSent' | 'endedMs' | 'end'> {
  /** The same for start and end, and for each occurrence of the problem. */
  readonly id: string
  readonly status: 'firing' | 'resolved'
  readonly since: string
  readonly ended?: string
  readonly reason?: AlertEnd
}

export function startOf(alert: Alert, { broker, cluster }: Origin): Notice {
  const { command, finding, kind, limit, severity, sinceMs, subject, unit, value } = alert
  const id = [cluster, broker, kind, subject].join('/')
  const since = utcText(sinceMs)
  return {
    ...{ id, status: 'firing', kind, severity, cluster, broker, subject },
    ...{ value, limit, unit, since, finding, command },
  }
}

/** @returns undefined while the alert is open */
export function endOf(alert: Alert, origin: Origin): Notice | undefined {
  const { end: reason, endedMs = 0 } = alert
  return (
    reason && {
      ...startOf(alert, origin),
      status: 'resolved',
      ended: utcText(endedMs),
      reason,
    }
  )
}

const ENDS: Readonly<Record<AlertEnd, string>> = {
  solved: 'The problem is solved.',
  gone: 'It was deleted or replaced.',
  ignored: 'The setting alertIgnore now leaves it out.',
}

/** A notice in one line, for people. */
export function sentenceOf({ command, finding, kind, reason, severity, subject }: Notice): string {
  return reason
    ? `RESOLVED ${kind} ${subject}: ${ENDS[reason]}`
    : `${severity.toUpperCase()} ${kind}: ${finding} Run: ${command}`
}

/** Notices by their kind and status, such as `backlog firing`. */
export function byKindAndStatus(notices: readonly Notice[]): Map<string, Notice[]> {
  const lists = new Map<string, Notice[]>()
  for (const notice of notices) {
    const key = `${notice.kind} ${notice.status}`
    const list = lists.get(key) ?? []
    lists.set(key, list)
    list.push(notice)
  }
  return lists
}
