import { Button, Stack, Text } from '@mantine/core'
import type { ReactNode } from 'react'
import { useDialogs } from '../../parts/dialog.tsx'
import { Notice } from '../../parts/notice.tsx'
import { Facts } from '../../parts/page.tsx'
import { bytesText } from '../../text/format.ts'
import { t } from '../../text/language.ts'
import { MessageBody } from '../messages/message-body.tsx'
import { factsOf } from './definition.tsx'
import { HostList } from './host-list.tsx'
import type { Item } from './item.tsx'

/** Positions change while a queue is consumed. So the list has the bodies, and the dialog does not ask again. */
const BODY_BYTES = 32 * 1024

const LISTED_LENGTH = 80

interface QueuedRow {
  readonly position: number
  readonly storedMs: number
  readonly exchange: string
  readonly routingKey: string
  readonly isRedelivered: boolean
  readonly propertyMap: { readonly headers?: object }
  readonly body: string
  readonly bodyBase64?: string
  readonly bodyBytes: number
  readonly isBodyCut?: boolean
}

export function QueueMessages({ name, vhost }: Item): ReactNode {
  const { open } = useDialogs()
  const opener = (row: QueuedRow): ReactNode => (
    <Button
      variant="default"
      size="compact-sm"
      aria-haspopup="dialog"
      onClick={() => open({ title: t('Message'), isWide: true, content: <Details message={row} /> })}
    >
      {t('Show')}
    </Button>
  )
  return (
    <>
      <Text size="sm">{t('Browsing consumes nothing. Messages that consumers hold are not listed.')}</Text>
      <HostList<QueuedRow>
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
          { title: t('Size'), key: 'bodyBytes', kind: 'bytes' },
          {
            title: t('Body'),
            kind: 'code',
            cell: ({ body }) => (body.length > LISTED_LENGTH ? `${body.slice(0, LISTED_LENGTH)}…` : body),
          },
          { title: t('Actions'), kind: 'actions', cell: opener },
        ]}
      />
    </>
  )
}

function Details({ message }: { readonly message: QueuedRow }): ReactNode {
  const { headers = {}, ...properties } = message.propertyMap
  return (
    <Stack>
      <Facts
        facts={[
          [t('Exchange'), message.exchange],
          [t('Routing key'), message.routingKey],
          ...factsOf(properties),
          ...factsOf(headers).map(([name, value]) => [`headers.${name}`, value] as const),
        ]}
      />
      {message.isBodyCut && (
        <Notice tone="warning">
          {t('Only the first {size} of the body are loaded.', { size: bytesText(BODY_BYTES) })}
        </Notice>
      )}
      <MessageBody message={message} name={message.isBodyCut ? 'start-of-message' : 'message'} />
    </Stack>
  )
}
