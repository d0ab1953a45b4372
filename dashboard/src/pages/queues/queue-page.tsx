import { Text } from '@mantine/core'
import type { ReactNode } from 'react'
import { isMissing } from '../../api/http.ts'
import { useVerb } from '../../api/queries.ts'
import { ChangeForm } from '../../parts/change-form.tsx'
import { ChangeButton } from '../../parts/dialog.tsx'
import { ErrorNotice, Pill } from '../../parts/notice.tsx'
import { Figures, Page, PageTabs } from '../../parts/page.tsx'
import { PagedList } from '../../parts/paged-list.tsx'
import { useRoute } from '../../shell/route.ts'
import { bytesText, numberText } from '../../text/format.ts'
import { t } from '../../text/language.ts'
import { Letters } from '../dead-letters/group-letters-page.tsx'
import { HistoryPanel } from '../history/history-panel.tsx'
import { Bindings } from './bindings.tsx'
import { type Declared, Definition } from './definition.tsx'
import { DeleteButton, type Item, SendForm } from './item.tsx'
import { MoveForm } from './move-form.tsx'
import { QueueMessages } from './queue-messages.tsx'
import type { QueueRow } from './queues-page.tsx'

interface QueueDetails extends QueueRow, Declared {
  readonly inPerSecond: number
  readonly outPerSecond: number
}

interface ConsumerRow {
  readonly consumer: string
  readonly client?: string
  readonly unacked?: number
  readonly stalledSeconds?: number
  readonly address: string
  readonly user: string
  readonly channel: number
  readonly prefetch: number
  readonly isActive: boolean
}

export function QueuePage(): ReactNode {
  const { name = '', vhost = '/' } = useRoute().params
  const item: Item = { kind: 'queue', name, vhost }
  const query = useVerb<never, QueueDetails>('queue show', { queue: name, vhost })
  const queue = query.data?.record
  if (isMissing(query.error))
    return (
      <Page kind={t('Queue')} title={name}>
        <ErrorNotice error={query.error} />
      </Page>
    )
  const overview = (
    <>
      <HistoryPanel subject={{ kind: 'queue', queue: name, vhost }} />
      <Consumers {...item} />
      <Bindings vhost={vhost} destination={name} />
      <Definition query={query} />
    </>
  )
  return (
    <Page
      kind={t('Queue')}
      title={name}
      state={queue && <Pill tone="plain">{queue.type}</Pill>}
      actions={<Actions {...item} queue={queue} />}
    >
      <Figures
        figures={[
          [t('Ready'), numberText(queue?.ready)],
          [t('Unacknowledged'), numberText(queue?.unacked)],
          [t('Size'), bytesText(queue?.bytes)],
          [t('Consumers'), numberText(queue?.consumers)],
          [t('In per second'), numberText(queue?.inPerSecond)],
          [t('Out per second'), numberText(queue?.outPerSecond)],
        ]}
      />
      <PageTabs
        tabs={[
          { name: 'overview', title: t('Overview'), content: overview },
          { name: 'messages', title: t('Messages'), content: <QueueMessages {...item} /> },
          { name: 'letters', title: t('Dead letters'), content: <Letters name={name} vhost={vhost} /> },
        ]}
      />
    </Page>
  )
}

function Actions({ queue, ...item }: Item & { readonly queue: QueueRow | undefined }): ReactNode {
  const { name, vhost } = item
  const lossOf = (count: number | undefined): string =>
    t('This cannot be undone. Messages that are lost: {count}.', { count: numberText(count) })
  return (
    <>
      <ChangeButton label={t('Send a message')}>
        <SendForm {...item} />
      </ChangeButton>
      <ChangeButton label={t('Move the messages')}>
        <MoveForm {...item} />
      </ChangeButton>
      <ChangeButton label={t('Purge')}>
        <ChangeForm verb="queue purge" input={{ queue: name, vhost }} action={t('Purge')} confirm={name}>
          <Text size="sm">{lossOf(queue?.ready)}</Text>
        </ChangeForm>
      </ChangeButton>
      <DeleteButton {...item} effect={lossOf(queue && queue.ready + queue.unacked)} />
    </>
  )
}

function Consumers({ name, vhost }: Item): ReactNode {
  return (
    <PagedList<ConsumerRow>
      title={t('Consumers')}
      verb="queue consumers"
      input={{ queue: name, vhost }}
      empty={t('No consumers were found.')}
      keyOf={({ address, channel, consumer }) => `${address} ${channel} ${consumer}`}
      columns={[
        { title: t('Consumer'), key: 'consumer', kind: 'long' },
        { title: t('Client'), key: 'client', kind: 'long', cell: ({ address, client }) => client ?? address },
        { title: t('User'), key: 'user' },
        { title: t('Prefetch'), key: 'prefetch', kind: 'number' },
        { title: t('Unacknowledged'), key: 'unacked', kind: 'number' },
        { title: t('No progress for'), key: 'stalledSeconds', kind: 'seconds' },
        { title: t('Active'), key: 'isActive' },
      ]}
    />
  )
}
