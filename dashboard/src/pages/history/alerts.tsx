import type { ReactNode } from 'react'
import { useVerb, type VerbQuery } from '../../api/queries.ts'
import type { Maybe } from '../../api/rows.ts'
import { DataTable } from '../../parts/data-table.tsx'
import { Pill } from '../../parts/notice.tsx'
import { VerbPanel } from '../../parts/panel.tsx'
import { isKnown, timeText, withLocalTimes } from '../../text/format.ts'
import { t } from '../../text/language.ts'

export interface AlertRow {
  readonly sinceMs: number
  readonly endedMs: Maybe<number>
  readonly severity: string
  readonly kind: string
  readonly broker: string
  readonly subject: string
  readonly finding: string
}

export const EVENTS_REFRESH_MS = 15_000

export function useAlerts(isEnabled = true): VerbQuery<AlertRow> {
  return useVerb<AlertRow>('broker alerts', { past: true }, { refreshMs: EVENTS_REFRESH_MS, isEnabled })
}

/** The open alerts, and those of the last 7 days. */
export function Alerts(): ReactNode {
  return (
    <VerbPanel title={t('Alerts')} query={useAlerts()}>
      {(rows) => (
        <DataTable
          label={t('Alerts')}
          empty={t('There was no alert in the last 7 days.')}
          rows={rows}
          pageSize={10}
          order={{ key: 'sinceMs', direction: 'descending' }}
          columns={[
            { title: t('Since'), key: 'sinceMs', kind: 'time' },
            { title: t('Ended'), key: 'endedMs', cell: endOf },
            { title: t('Broker'), key: 'broker' },
            {
              title: t('Finding'),
              key: 'finding',
              kind: 'long',
              cell: ({ finding }) => withLocalTimes(finding),
            },
          ]}
        />
      )}
    </VerbPanel>
  )
}

function endOf({ endedMs, severity }: AlertRow): ReactNode {
  if (isKnown(endedMs)) return timeText(endedMs)
  return <Pill tone={severity === 'critical' ? 'bad' : 'warning'}>{t('Still open')}</Pill>
}
