import { Button, Group, Text } from '@mantine/core'
import type { ReactNode } from 'react'
import type { Input, Result } from '../../api/http.ts'
import { useVerb } from '../../api/queries.ts'
import type { Maybe, MessageRow } from '../../api/rows.ts'
import { ExportLinks } from '../../parts/export-links.tsx'
import { Link } from '../../parts/links.tsx'
import { VerbPanel } from '../../parts/panel.tsx'
import { keep, useKept } from '../../shell/use-kept.ts'
import { numberText } from '../../text/format.ts'
import { t } from '../../text/language.ts'
import { MessageTable } from './message-table.tsx'

interface ResultsProps {
  readonly input: Input
}

/** Where a page of messages has ended. */
interface PageEnd {
  readonly cursor: Maybe<string>
  readonly scanned: number
}

const ONCE = { refreshMs: false } as const
const CURSORS = 'cursors'

/** Lets the next search begin at its first page. */
export function forgetPages(): void {
  keep(CURSORS, [])
}

/** The messages of a topic or queue, page by page. An export has all pages. */
export function BrowsedMessages({ input }: ResultsProps): ReactNode {
  const [cursors, setCursors] = useKept<readonly string[]>(CURSORS, [])
  const query = useVerb<MessageRow, PageEnd>('message browse', { ...input, cursor: cursors.at(-1) }, ONCE)
  const { cursor, scanned } = query.data?.record ?? {}
  return (
    <VerbPanel
      title={t('Results')}
      query={query}
      actions={query.isSuccess && <ExportLinks verb="message export" input={input} />}
    >
      {(rows) => (
        <>
          <MessageTable
            rows={rows}
            empty={
              cursor
                ? t('None of these messages matches. The next page searches further.')
                : t('No messages match.')
            }
          />
          <Group gap="xs">
            <Button
              variant="default"
              disabled={cursors.length === 0}
              onClick={() => setCursors(cursors.slice(0, -1))}
            >
              {t('Previous page')}
            </Button>
            <Button
              variant="default"
              disabled={!cursor}
              onClick={() => cursor && setCursors([...cursors, cursor])}
            >
              {t('Next page')}
            </Button>
            <Text size="sm" c="dimmed">
              {t('Page {number}. Messages read for it: {count}.', {
                number: String(cursors.length + 1),
                count: numberText(scanned),
              })}
            </Text>
          </Group>
        </>
      )}
    </VerbPanel>
  )
}

export function MessagesWithKey({ input }: ResultsProps): ReactNode {
  const query = useVerb<MessageRow>('message find', input, ONCE)
  return (
    <VerbPanel
      title={t('Results')}
      query={query}
      actions={
        query.data?.rows?.[0] && <ExportLinks verb="message export" input={narrowed(input, query.data)} />
      }
    >
      {(rows) => (
        <>
          <MessageTable rows={rows} empty={t('No messages match.')} />
          {rows.length === 0 && <PendingHint />}
        </>
      )}
    </VerbPanel>
  )
}

/** An export reads through the topic. If the index has found all messages, it needs to read only their time. */
function narrowed(input: Input, { rows = [], warnings }: Result<MessageRow, unknown>): Input {
  if (warnings.length > 0) return input
  const times = rows.map(({ storedMs }) => storedMs)
  return { ...input, from: String(Math.min(...times)), to: String(Math.max(...times) + 1) }
}

export function MessageWithId({ input }: ResultsProps): ReactNode {
  const query = useVerb<never, MessageRow>('message get', input, ONCE)
  return (
    <VerbPanel title={t('Results')} query={query}>
      {(_, { record }) => <MessageTable rows={record ? [record] : []} empty={t('No messages match.')} />}
    </VerbPanel>
  )
}

function PendingHint(): ReactNode {
  return (
    <Text size="sm">
      {t('Delayed messages and open transactions are not in their topic yet.')}{' '}
      <Link page="pending" params={{}}>
        {t('Delays and transactions')}
      </Link>
    </Text>
  )
}
