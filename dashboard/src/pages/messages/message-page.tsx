import { SimpleGrid, Stack } from '@mantine/core'
import type { ReactNode } from 'react'
import { useVerb } from '../../api/queries.ts'
import type { MessageRow } from '../../api/rows.ts'
import { NameLink } from '../../parts/links.tsx'
import { Facts, Page } from '../../parts/page.tsx'
import { Panel, VerbPanel } from '../../parts/panel.tsx'
import { useRoute } from '../../shell/route.ts'
import { bytesText, timeText, UNKNOWN } from '../../text/format.ts'
import { t } from '../../text/language.ts'
import { ResendButton } from './message-actions.tsx'
import { MessageBody } from './message-body.tsx'
import { Consumption, Trace } from './message-history.tsx'
import { placeText } from './message-table.tsx'

export function MessagePage(): ReactNode {
  const { topic = '', broker = '', queue = '', offset = '' } = useRoute().params
  const place = { topic, broker, queue: Number(queue), offset: Number(offset) }
  const query = useVerb<never, MessageRow>('message at', place, { refreshMs: false })
  const message = query.data?.record
  return (
    <Page
      kind={t('Message')}
      title={`${topic} ${placeText(place)}`}
      actions={message && !/^%(RETRY|DLQ)%/.test(topic) && <ResendButton place={place} />}
    >
      <SimpleGrid cols={{ base: 1, lg: message ? 2 : 1 }}>
        <Stack>
          <VerbPanel title={t('Details')} query={query}>
            {() => message && <Details message={message} />}
          </VerbPanel>
          {message?.headerList?.[0] && (
            <Panel title={t('Headers')}>
              <Facts facts={message.headerList.map(({ name, value }) => [name, value ?? '<null>'])} />
            </Panel>
          )}
          {message && Object.keys(message.propertyMap).length > 0 && (
            <Panel title={t('Properties')}>
              <Facts facts={Object.entries(message.propertyMap)} />
            </Panel>
          )}
        </Stack>
        {message && <MessageBody key={message.offsetId} name={message.offsetId} message={message} />}
      </SimpleGrid>
      {message && (
        <>
          <Consumption place={place} />
          <Trace id={message.id} />
        </>
      )}
    </Page>
  )
}

function Details({ message }: { readonly message: MessageRow }): ReactNode {
  return (
    <Facts
      facts={[
        [t('Topic'), <NameLink key="topic" page="topic" name={message.topic} />],
        [t('Tag'), message.tag || UNKNOWN],
        [t('Keys'), message.keys || UNKNOWN],
        [t('Message id'), message.id || UNKNOWN],
        [t('Offset id'), message.offsetId],
        [t('Sent'), timeText(message.bornMs, 'milliseconds')],
        [t('Stored'), timeText(message.storedMs, 'milliseconds')],
        [t('Producer'), message.bornHost],
        [t('Size'), bytesText(message.sizeBytes)],
      ]}
    />
  )
}
