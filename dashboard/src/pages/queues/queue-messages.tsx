import { Text } from '@mantine/core'
import type { ReactNode } from 'react'
import { PagedList } from '../../parts/paged-list.tsx'
import { t } from '../../text/language.ts'
import { BODY_BYTES, contentColumns, type ListedMessage } from '../messages/listed-message.tsx'
import type { Item } from './item.tsx'

interface QueuedRow extends ListedMessage {
  readonly position: number
  readonly storedMs: number
  readonly exchange: string
  readonly routingKey: string
  readonly isRedelivered: boolean
}

export function QueueMessages({ name, vhost }: Item): ReactNode {
  return (
    <>
      <Text size="sm">{t('Browsing consumes nothing. Messages that consumers hold are not listed.')}</Text>
      <PagedList<QueuedRow>
        title={t('Ready messages')}
        verb="queue browse"
        input={{ queue: name, vhost, bodyBytes: BODY_BYTES }}
        refreshMs={false}
        empty={t('The queue has no ready messages.')}
        keyOf={({ position }) => String(position)}
        columns={[
          { title: t('Position'), key: 'position', kind: 'number' },
          { title: t('Stored'), key: 'storedMs', kind: 'time' },
          { title: t('Routing key'), key: 'routingKey' },
          { title: t('Redelivered'), key: 'isRedelivered' },
          ...contentColumns<QueuedRow>((row) => [
            [t('Exchange'), row.exchange],
            [t('Routing key'), row.routingKey],
          ]),
        ]}
      />
    </>
  )
}
