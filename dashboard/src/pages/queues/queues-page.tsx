import { NativeSelect } from '@mantine/core'
import type { ReactNode } from 'react'
import { ChangeButton } from '../../parts/dialog.tsx'
import { Page } from '../../parts/page.tsx'
import { PagedList } from '../../parts/paged-list.tsx'
import { setParams, useRoute } from '../../shell/route.ts'
import { t } from '../../text/language.ts'
import { HostForm } from './host-form.tsx'
import { HostSearch, useHosts } from './host-search.tsx'
import { CreateForm, ItemLink } from './item.tsx'

export interface QueueRow {
  readonly queue: string
  readonly type: string
  readonly ready: number
  readonly unacked: number
  readonly bytes: number
  readonly consumers: number
  readonly policy?: string
}

export function QueuesPage(): ReactNode {
  const { contains, sort = 'name' } = useRoute().params
  const { vhost } = useHosts()
  const figures = [
    { title: t('Ready'), key: 'ready', kind: 'number' },
    { title: t('Unacknowledged'), key: 'unacked', kind: 'number' },
    { title: t('Size'), key: 'bytes', kind: 'bytes' },
    { title: t('Consumers'), key: 'consumers', kind: 'number' },
  ] as const
  const orders = [
    { value: 'name', label: t('Name') },
    ...figures.map(({ key, title }) => ({ value: key, label: title })),
  ]
  const create = (
    <>
      <ChangeButton label={t('Create virtual host')}>
        <HostForm />
      </ChangeButton>
      <ChangeButton look="main" label={t('Create queue')}>
        <CreateForm kind="queue" vhost={vhost} />
      </ChangeButton>
    </>
  )
  return (
    <Page title={t('AMQP queues')} actions={create}>
      <HostSearch>
        <NativeSelect
          label={t('Sort by')}
          data={orders}
          value={sort}
          onChange={({ target }) => setParams({ sort: target.value })}
        />
      </HostSearch>
      <PagedList<QueueRow>
        title={t('Queues')}
        verb="queue list"
        input={{ vhost, contains, sort }}
        empty={t('No queues were found.')}
        keyOf={({ queue }) => queue}
        columns={[
          {
            title: t('Queue'),
            key: 'queue',
            cell: ({ queue }) => <ItemLink kind="queue" name={queue} vhost={vhost} />,
          },
          { title: t('Type'), key: 'type' },
          ...figures,
          { title: t('Policy'), key: 'policy' },
        ]}
      />
    </Page>
  )
}
