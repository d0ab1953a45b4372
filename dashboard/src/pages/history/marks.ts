import { useVerb } from '../../api/queries.ts'
import type { Maybe } from '../../api/rows.ts'
import { UNKNOWN, withLocalTimes } from '../../text/format.ts'
import { t } from '../../text/language.ts'
import { type AlertRow, EVENTS_REFRESH_MS, useAlerts } from './alerts.tsx'
import type { Mark } from './chart-props.ts'

export type Subject =
  | { readonly kind: 'broker'; readonly broker?: string | undefined }
  | { readonly kind: 'topic'; readonly topic: string }
  | { readonly kind: 'group'; readonly group: string }
  | { readonly kind: 'queue'; readonly queue: string; readonly vhost: string }

interface LeaderRow {
  readonly atMs: number
  readonly broker: string
  readonly leader: Maybe<string>
}

const GROUP_ALERTS = ['noMembers', 'backlog', 'deadLetters']
const QUEUE_ALERTS = ['noConsumers', 'queueBacklog', 'recoveredMessages']

/** The alerts and leader changes that concern a subject, the newest first. None without a right to the cluster. */
export function useMarks(subject: Subject, isEnabled: boolean): Mark[] {
  const alerts = useAlerts(isEnabled).data?.rows ?? []
  const leaders = useVerb<LeaderRow>('broker leaders', {}, { refreshMs: EVENTS_REFRESH_MS, isEnabled })
  const isShown = ({ broker }: { readonly broker: string }): boolean =>
    subject.kind !== 'broker' || (subject.broker ?? broker) === broker
  const marks: Mark[] = [
    ...alerts
      .filter((alert) => isShown(alert) && concerns(alert, subject))
      .map(
        ({ endedMs, finding, sinceMs }): Mark => ({
          kind: 'alert',
          atMs: sinceMs,
          endMs: endedMs ?? undefined,
          text: withLocalTimes(finding),
        }),
      ),
    ...(leaders.data?.rows ?? []).filter(isShown).map(
      ({ atMs, broker, leader }): Mark => ({
        kind: 'leader',
        atMs,
        endMs: atMs,
        text: t('{leader} leads {broker}.', { broker, leader: leader ?? UNKNOWN }),
      }),
    ),
  ]
  return marks.sort((one, other) => other.atMs - one.atMs)
}

/** Alerts about a broker concern all subjects. */
function concerns(alert: AlertRow, subject: Subject): boolean {
  if (subject.kind === 'broker') return true
  if (GROUP_ALERTS.includes(alert.kind)) return subject.kind === 'group' && alert.subject === subject.group
  if (!QUEUE_ALERTS.includes(alert.kind)) return true
  if (subject.kind !== 'queue') return false
  const host = subject.vhost === '/' ? '' : subject.vhost.replace(/[%/]/g, encodeURIComponent)
  return alert.subject === `${host}/${subject.queue}`
}
