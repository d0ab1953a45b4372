import type { ReactNode } from 'react'
import { useVerb } from '../../api/queries.ts'
import type { BrokerRow, Maybe } from '../../api/rows.ts'
import { DataTable } from '../../parts/data-table.tsx'
import { Notices, Pill } from '../../parts/notice.tsx'
import { Page } from '../../parts/page.tsx'
import { Panel, VerbPanel } from '../../parts/panel.tsx'
import { percentText } from '../../text/format.ts'
import { t } from '../../text/language.ts'
import { Alerts } from '../history/alerts.tsx'
import { BrokerHistory } from '../history/history-panel.tsx'
import { type BrokerLine, withMissingMasters } from './missing-masters.ts'
import { Replication } from './replication.tsx'
import { TieredStorage } from './tiered-storage.tsx'

interface LeaderChange {
  readonly atMs: Maybe<number>
  readonly broker: string
  readonly term: Maybe<number>
  readonly leader: Maybe<string>
  readonly address: Maybe<string>
  readonly before: Maybe<string>
}

export function BrokersPage(): ReactNode {
  const query = useVerb<BrokerRow>('broker summary')
  return (
    <Page title={t('Brokers')}>
      <VerbPanel title={t('All brokers')} query={query}>
        {(rows) => (
          <>
            <DataTable
              label={t('Brokers')}
              empty={t('No broker is registered.')}
              rows={withMissingMasters(rows)}
              columns={[
                { title: t('Broker'), key: 'broker' },
                { title: t('State'), key: 'isUp', cell: stateOf },
                { title: t('Role'), key: 'role', kind: 'constant' },
                { title: t('Address'), key: 'address' },
                {
                  title: t('Version'),
                  key: 'version',
                  cell: ({ product, version }) => [product, version].filter(Boolean).join(' '),
                },
                { title: t('In per second'), key: 'inPerSecond', kind: 'number' },
                { title: t('Out per second'), key: 'outPerSecond', kind: 'number' },
                {
                  title: t('Disk'),
                  key: 'diskPercent',
                  kind: 'number',
                  cell: ({ diskPercent }) => percentText(diskPercent),
                },
                {
                  title: t('Memory'),
                  key: 'memoryPercent',
                  kind: 'number',
                  cell: ({ memoryPercent }) => percentText(memoryPercent),
                },
                { title: t('Started'), key: 'startedMs', kind: 'time' },
              ]}
            />
            <Notices
              tone="warning"
              lines={rows.flatMap(({ address, broker, problem }) =>
                problem ? [`${broker} ${address ?? ''}: ${problem}`] : [],
              )}
            />
          </>
        )}
      </VerbPanel>
      <MemoryUse brokers={query.data?.rows ?? []} />
      <Replication />
      <TieredStorage brokers={query.data?.rows ?? []} />
      <BrokerHistory brokers={query.data?.rows ?? []} />
      <Alerts />
      <LeaderChanges />
    </Page>
  )
}

function MemoryUse({ brokers }: { readonly brokers: readonly BrokerRow[] }): ReactNode {
  const rows = brokers.filter(({ memoryUse }) => memoryUse)
  if (rows.length === 0) return null
  return (
    <Panel title={t('Memory')}>
      <DataTable
        label={t('Memory')}
        empty=""
        rows={rows}
        columns={[
          { title: t('Broker'), key: 'broker' },
          { title: t('Address'), key: 'address' },
          { title: t('Used by'), key: 'memoryUse' },
        ]}
      />
    </Panel>
  )
}

function stateOf({ isUp, problem }: BrokerLine): ReactNode {
  if (!isUp) return <Pill tone="bad">{t('Down')}</Pill>
  return problem ? <Pill tone="warning">{t('Warning')}</Pill> : <Pill tone="good">{t('Up')}</Pill>
}

function LeaderChanges(): ReactNode {
  const query = useVerb<LeaderChange>('broker leaders')
  return (
    <VerbPanel title={t('Changes of leader')} query={query}>
      {(rows) => (
        <DataTable
          label={t('Changes of leader')}
          empty={t('No leader or master has changed.')}
          rows={rows}
          pageSize={10}
          columns={[
            { title: t('Time'), key: 'atMs', kind: 'time' },
            { title: t('Broker'), key: 'broker' },
            { title: t('Term'), key: 'term', kind: 'number' },
            { title: t('Leader'), key: 'leader' },
            { title: t('Address'), key: 'address' },
            { title: t('Previous leader'), key: 'before' },
          ]}
        />
      )}
    </VerbPanel>
  )
}
