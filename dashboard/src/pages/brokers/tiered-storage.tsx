import type { ReactNode } from 'react'
import type { BrokerRow } from '../../api/rows.ts'
import { DataTable } from '../../parts/data-table.tsx'
import { Notices, Pill } from '../../parts/notice.tsx'
import { Panel } from '../../parts/panel.tsx'
import { t } from '../../text/language.ts'

/** Shows nothing if no broker has a bucket. */
export function TieredStorage({ brokers }: { readonly brokers: readonly BrokerRow[] }): ReactNode {
  const rows = brokers.filter(({ tierUrl }) => tierUrl)
  if (rows.length === 0) return null
  return (
    <Panel title={t('Tiered storage')}>
      <DataTable
        label={t('Tiered storage')}
        empty={t('None')}
        rows={rows}
        columns={[
          { title: t('Broker'), key: 'broker' },
          { title: t('State'), key: 'tierProblem', cell: stateOf },
          { title: t('Role'), key: 'tierRole' },
          { title: t('Address'), key: 'address' },
          { title: t('Bucket'), key: 'tierUrl', kind: 'long' },
          { title: t('Upload lag'), key: 'tierLagSeconds', kind: 'seconds' },
          { title: t('Not uploaded'), key: 'tierLagBytes', kind: 'bytes' },
          { title: t('Size'), key: 'tierBytes', kind: 'bytes' },
        ]}
      />
      <Notices
        tone="warning"
        lines={rows.flatMap(({ address, broker, tierProblem }) =>
          tierProblem ? [`${broker} ${address ?? ''}: ${tierProblem}`] : [],
        )}
      />
    </Panel>
  )
}

function stateOf({ tierProblem }: BrokerRow): ReactNode {
  return tierProblem ? <Pill tone="warning">{t('Warning')}</Pill> : <Pill tone="good">{t('Up')}</Pill>
}
