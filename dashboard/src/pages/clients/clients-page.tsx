import { Text, TextInput } from '@mantine/core'
import type { ReactNode } from 'react'
import { useVerb } from '../../api/queries.ts'
import type { Maybe } from '../../api/rows.ts'
import { DataTable } from '../../parts/data-table.tsx'
import { DestinationLink, type DestinationName, kindText } from '../../parts/destinations.tsx'
import { NameLink } from '../../parts/links.tsx'
import { Page } from '../../parts/page.tsx'
import { VerbPanel } from '../../parts/panel.tsx'
import { SearchForm } from '../../parts/search-form.tsx'
import { useFields } from '../../parts/use-fields.ts'
import { setParams, useRoute } from '../../shell/route.ts'
import { constantText } from '../../text/constants.ts'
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
  readonly user: Maybe<string>
  readonly library: Maybe<string>
  readonly uses: Maybe<string>
  readonly useList: readonly DestinationName[]
  readonly brokers: string
  readonly lastHeartbeatMs: Maybe<number>
}

export function ClientsPage(): ReactNode {
  const { contains = '' } = useRoute().params
  const { text, values } = useFields({ contains })
  const query = useVerb<Client>('client list', { contains })
  return (
    <Page title={t('Clients')}>
      <SearchForm onSubmit={() => setParams(values)}>
        <TextInput
          label={t('Name, user, address, group, queue or library')}
          description={t('A search also finds the devices that a long list leaves out.')}
          {...text('contains')}
        />
      </SearchForm>
      <VerbPanel title={t('Connected producers and consumers')} query={query}>
        {(rows) => (
          <DataTable
            label={t('Clients')}
            empty={contains ? t('Nothing matches.') : t('No clients are connected.')}
            rows={rows}
            keyOf={({ client, group, kind }) => `${client} ${kind} ${group}`}
            columns={[
              { title: t('Client'), key: 'client', kind: 'long', cell: nameOf },
              {
                title: t('Type'),
                key: 'kind',
                cell: ({ kind }) => (kind === 'producer' ? t('Producer') : t('Consumer')),
              },
              { title: t('Uses'), key: 'group', kind: 'long', cell: usesOf },
              { title: t('Address'), key: 'address' },
              {
                title: t('Library'),
                key: 'language',
                cell: libraryOf,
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

function nameOf({ client, user }: Client): ReactNode {
  return (
    <>
      {client}
      {user && <Text size="xs" c="dimmed">{`${t('User')} ${user}`}</Text>}
    </>
  )
}

/** Its group, or else its queues, exchanges or session. */
function usesOf({ brokers, group, kind, useList }: Client): ReactNode {
  if (group) return kind === 'consumer' ? <NameLink page="group" name={group} /> : group
  if (useList.length === 0) return undefined
  // a client id can be connected to several brokers
  const broker = brokers.includes(',') ? undefined : brokers
  return useList.map((each) => (
    <div key={`${each.kind} ${each.name}`}>
      {kindText(each)} <DestinationLink to={{ ...each, broker }} />
    </div>
  ))
}

function libraryOf({ language, library, version }: Client): string {
  return [library ?? (language && language !== 'OTHER' && constantText(language)), version]
    .filter(Boolean)
    .join(' ')
}
