import type { ReactNode } from 'react'
import { ChangeButton } from '../../parts/dialog.tsx'
import { Page, PageTabs } from '../../parts/page.tsx'
import { PagedList } from '../../parts/paged-list.tsx'
import { useRoute } from '../../shell/route.ts'
import { t } from '../../text/language.ts'
import { Bindings } from '../queues/bindings.tsx'
import type { Declared } from '../queues/definition.tsx'
import { HostSearch, useHosts } from '../queues/host-search.tsx'
import { CreateForm, ItemLink } from '../queues/item.tsx'

export interface ExchangeRow extends Declared {
  readonly exchange: string
  readonly arguments: string
  readonly published?: number
  readonly inPerSecond?: number
  readonly unroutable?: number
  readonly unroutablePerSecond?: number
}

export function ExchangesPage(): ReactNode {
  const { contains } = useRoute().params
  const { vhost } = useHosts()
  const create = (
    <ChangeButton look="main" label={t('Create exchange')}>
      <CreateForm kind="exchange" vhost={vhost} />
    </ChangeButton>
  )
  const exchanges = (
    <PagedList<ExchangeRow>
      title={t('Exchanges')}
      verb="exchange list"
      input={{ vhost, contains }}
      empty={t('Nothing matches.')}
      keyOf={({ exchange }) => exchange}
      columns={[
        {
          title: t('Exchange'),
          key: 'exchange',
          cell: ({ exchange }) => <ItemLink kind="exchange" name={exchange} vhost={vhost} />,
        },
        { title: t('Type'), key: 'type' },
        { title: t('Durable'), key: 'isDurable' },
        { title: t('In per second'), key: 'inPerSecond', kind: 'number' },
        { title: t('Unroutable'), key: 'unroutable', kind: 'number' },
        { title: t('Unroutable per second'), key: 'unroutablePerSecond', kind: 'number' },
        { title: t('Policy'), key: 'policy' },
        { title: t('Arguments'), key: 'arguments', kind: 'code' },
      ]}
    />
  )
  return (
    <Page title={t('AMQP exchanges')} actions={create}>
      <HostSearch />
      <PageTabs
        tabs={[
          { name: 'exchanges', title: t('Exchanges'), content: exchanges },
          { name: 'bindings', title: t('Bindings'), content: <Bindings vhost={vhost} contains={contains} /> },
        ]}
      />
    </Page>
  )
}
