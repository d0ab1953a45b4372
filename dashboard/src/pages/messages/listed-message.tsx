import { Button, Group, Stack } from '@mantine/core'
import type { ReactNode } from 'react'
import type { Column } from '../../parts/columns.ts'
import { useDialogs } from '../../parts/dialog.tsx'
import { Notice } from '../../parts/notice.tsx'
import { Facts, factsOf } from '../../parts/page.tsx'
import { bytesText } from '../../text/format.ts'
import { t } from '../../text/language.ts'
import { MessageBody } from './message-body.tsx'

export const BODY_BYTES = 32 * 1024

const LISTED_LENGTH = 80

/** A message without a lasting address. So its list has the body, and the dialog does not ask again. */
export interface ListedMessage {
  readonly propertyMap: { readonly headers?: object }
  readonly body: string
  readonly bodyBase64?: string
  readonly bodyBytes: number
  readonly isBodyCut?: boolean
}

interface DetailsProps {
  readonly message: ListedMessage
  /** Shown before its properties. */
  readonly facts: readonly (readonly [string, string])[]
}

/** The last columns of such a list. */
export function contentColumns<Row extends ListedMessage>(
  facts: (row: Row) => DetailsProps['facts'],
  moreActions?: (row: Row) => ReactNode,
): Column<Row>[] {
  return [
    { title: t('Size'), key: 'bodyBytes', kind: 'bytes' },
    {
      title: t('Body'),
      kind: 'code',
      cell: ({ body }) => (body.length > LISTED_LENGTH ? `${body.slice(0, LISTED_LENGTH)}…` : body),
    },
    {
      title: t('Actions'),
      kind: 'actions',
      cell: (row) => (
        <Group gap={4} justify="flex-end" wrap="nowrap">
          <Opener message={row} facts={facts(row)} />
          {moreActions?.(row)}
        </Group>
      ),
    },
  ]
}

function Opener(props: DetailsProps): ReactNode {
  const { open } = useDialogs()
  return (
    <Button
      variant="default"
      size="compact-sm"
      aria-haspopup="dialog"
      onClick={() => open({ title: t('Message'), isWide: true, content: <Details {...props} /> })}
    >
      {t('Show')}
    </Button>
  )
}

function Details({ facts, message }: DetailsProps): ReactNode {
  const { headers = {}, ...properties } = message.propertyMap
  return (
    <Stack>
      <Facts
        facts={[
          ...facts,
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
