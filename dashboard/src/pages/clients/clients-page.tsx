import type { ReactNode } from 'react'
import { useVerb } from '../../api/queries.ts'
import type { Maybe } from '../../api/rows.ts'
import { DataTable } from '../../parts/data-table.tsx'
import { NameLink } from '../../parts/links.tsx'
import { Page } from '../../parts/page.tsx'
import { VerbPanel } from '../../parts/panel.tsx'
import { t } from '../../text/language.ts'
import { CloseButton } from './close-button.tsx'

interface Client {
  readonly client: string
  readonly kind: string
  readonly group: Maybe<string>
  readonly address: Maybe<string>
  readonly language: Maybe<string>
  readonly version: Maybe<string>
  readonly protocol: Maybe<string>
  readonly lastHeartbeatMs: Maybe<number>
}

export function ClientsPage(): ReactNode {
  const query = useVerb<Client>('client list')
  return (
    <Page title={t('Clients')}>
      <VerbPanel title={t('Connected producers and consumers')} query={query}>
        {(rows) => (
          <DataTable
            label={t('Clients')}
            empty={t('No clients are connected.')}
            rows={rows}
            keyOf={({ client, group, kind }) => `${client} ${kind} ${group}`}
            searched={['client', 'kind', 'group', 'address', 'language', 'version', 'protocol']}
            columns={[
              { title: t('Client'), key: 'client', kind: 'long' },
              {
                title: t('Type'),
                key: 'kind',
                cell: ({ kind }) => (kind === 'producer' ? t('Producer') : t('Consumer')),
              },
              {
                title: t('Group'),
                key: 'group',
                kind: 'long',
                cell: ({ group, kind }) =>
                  group && kind === 'consumer' ? <NameLink page="group" name={group} /> : group,
              },
              { title: t('Address'), key: 'address' },
              {
                title: t('Library'),
                key: 'language',
                cell: ({ language, version }) => [language, version].filter(Boolean).join(' '),
              },
              { title: t('Protocol'), key: 'protocol' },
              { title: t('Last heartbeat'), key: 'lastHeartbeatMs', kind: 'time' },
              {
                title: t('Actions'),
                kind: 'actions',
                cell: ({ address }) => (address ? <CloseButton address={address} /> : null),
              },
            ]}
          />
        )}
      </VerbPanel>
    </Page>
  )
}
