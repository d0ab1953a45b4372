import { NativeSelect, TextInput } from '@mantine/core'
import type { ReactNode } from 'react'
import { useVerb } from '../../api/queries.ts'
import { Link } from '../../parts/links.tsx'
import { Pill } from '../../parts/notice.tsx'
import { Figures, Page, PageTabs } from '../../parts/page.tsx'
import { PagedList } from '../../parts/paged-list.tsx'
import { SearchForm } from '../../parts/search-form.tsx'
import { useFields } from '../../parts/use-fields.ts'
import { setParams, useRoute } from '../../shell/route.ts'
import { numberText } from '../../text/format.ts'
import { t } from '../../text/language.ts'

export interface SessionRow {
  readonly session: string
  readonly state: 'connected' | 'offline'
  readonly sinceMs: number
  readonly user: string
  readonly subscriptions: number
  readonly backlog: number
  readonly bytes: number
  readonly dropped: number
  readonly inPerSecond: number
  readonly outPerSecond: number
}

type Status = Readonly<Record<'sessions' | 'connected' | 'subscriptions' | 'retained', number>>

type SharedRow = Readonly<{ filter: string } & Record<'members' | 'connected' | 'backlog', number>>

export function SessionsPage(): ReactNode {
  const { broker } = useRoute().params
  const status = useVerb<never, Status>('mqtt status', { broker }).data?.record
  return (
    <Page title={t('MQTT sessions')}>
      <Figures
        figures={[
          [t('Sessions'), numberText(status?.sessions)],
          [t('Connected'), numberText(status?.connected)],
          [t('Subscriptions'), numberText(status?.subscriptions)],
          [t('Retained messages'), numberText(status?.retained)],
        ]}
      />
      <PageTabs
        tabs={[
          { name: 'sessions', title: t('Sessions'), content: <Sessions /> },
          { name: 'shared', title: t('Shared subscriptions'), content: <Shared /> },
        ]}
      />
    </Page>
  )
}

export function SessionState({ state }: Pick<SessionRow, 'state'>): ReactNode {
  return state === 'connected' ? (
    <Pill tone="good">{t('Connected')}</Pill>
  ) : (
    <Pill tone="plain">{t('Offline')}</Pill>
  )
}

function Sessions(): ReactNode {
  const { broker, contains = '', sort = 'name', state = '' } = useRoute().params
  const { text, values } = useFields({ contains })
  const figures = [
    { title: t('Subscriptions'), key: 'subscriptions', kind: 'number' },
    { title: t('Backlog'), key: 'backlog', kind: 'number' },
    { title: t('Size'), key: 'bytes', kind: 'bytes' },
    { title: t('Dropped'), key: 'dropped', kind: 'number' },
    { title: t('In per second'), key: 'inPerSecond', kind: 'number' },
    { title: t('Out per second'), key: 'outPerSecond', kind: 'number' },
  ] as const
  const orders = [
    { value: 'name', label: t('Client id') },
    ...figures.map(({ key, title }) => ({ value: key, label: title })),
  ]
  const states = [
    { value: '', label: t('All') },
    { value: 'connected', label: t('Connected') },
    { value: 'offline', label: t('Offline') },
  ]
  const link = ({ session }: SessionRow): ReactNode => (
    <Link page="session" params={{ name: session, broker }}>
      {session}
    </Link>
  )
  return (
    <>
      <SearchForm onSubmit={() => setParams(values)}>
        <TextInput label={t('Client id contains')} {...text('contains')} />
        <NativeSelect
          label={t('State')}
          data={states}
          value={state}
          onChange={({ target }) => setParams({ state: target.value })}
        />
        <NativeSelect
          label={t('Sort by')}
          data={orders}
          value={sort}
          onChange={({ target }) => setParams({ sort: target.value })}
        />
      </SearchForm>
      <PagedList<SessionRow>
        title={t('Sessions')}
        verb="session list"
        input={{ broker, contains, sort, state }}
        empty={t('No sessions were found.')}
        keyOf={({ session }) => session}
        columns={[
          { title: t('Client id'), key: 'session', cell: link },
          { title: t('State'), key: 'state', cell: (row) => <SessionState state={row.state} /> },
          { title: t('Since'), key: 'sinceMs', kind: 'time' },
          { title: t('User'), key: 'user' },
          ...figures,
        ]}
      />
    </>
  )
}

function Shared(): ReactNode {
  const { broker } = useRoute().params
  return (
    <PagedList<SharedRow>
      title={t('Shared subscriptions')}
      verb="session shared"
      input={{ broker }}
      empty={t('No subscriptions were found.')}
      keyOf={({ filter }) => filter}
      columns={[
        { title: t('Topic filter'), key: 'filter', kind: 'code' },
        { title: t('Members'), key: 'members', kind: 'number' },
        { title: t('Connected'), key: 'connected', kind: 'number' },
        { title: t('Backlog'), key: 'backlog', kind: 'number' },
      ]}
    />
  )
}
