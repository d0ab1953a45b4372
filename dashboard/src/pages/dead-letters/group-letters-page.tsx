import { Button, NativeSelect, TextInput } from '@mantine/core'
import { type ReactNode, useState } from 'react'
import { useVerb } from '../../api/queries.ts'
import type { Maybe, MessageRow } from '../../api/rows.ts'
import { DataTable } from '../../parts/data-table.tsx'
import { ExportLinks } from '../../parts/export-links.tsx'
import { EXPORTED_MAX, LISTED_MAX, NewestHint } from '../../parts/newest.tsx'
import { Pill } from '../../parts/notice.tsx'
import { Page } from '../../parts/page.tsx'
import { VerbPanel } from '../../parts/panel.tsx'
import { SearchForm } from '../../parts/search-form.tsx'
import { TimeInput } from '../../parts/time-input.tsx'
import { useFields } from '../../parts/use-fields.ts'
import { hrefOf, useRoute } from '../../shell/route.ts'
import { isKnown } from '../../text/format.ts'
import { t } from '../../text/language.ts'
import { contentColumns, type ListedMessage } from '../messages/listed-message.tsx'
import { bodyColumn, excerptOf, storedColumn } from '../messages/message-table.tsx'
import { DeleteLettersButton } from './delete-form.tsx'
import { RedriveButton } from './redrive-form.tsx'
import { inputOf, type Source } from './source.ts'

interface Letter extends MessageRow {
  readonly origin: string
  readonly cause: string
  readonly reason?: Maybe<string>
  readonly isRedriven: Maybe<boolean>
}

interface QueuedLetter extends ListedMessage, Pick<Letter, 'cause' | 'id' | 'origin' | 'reason'> {
  readonly storedMs: number
  readonly exchange: string
  readonly routingKey: string
}

export function GroupLettersPage(): ReactNode {
  const { name = '', vhost } = useRoute().params
  const toOwner = (
    <Button component="a" variant="default" href={hrefOf(vhost ? 'queue' : 'group', { name, vhost })}>
      {vhost ? t('Open the queue') : t('Open the group')}
    </Button>
  )
  return (
    <Page kind={t('Dead letters')} title={name} actions={toOwner}>
      <Letters name={name} vhost={vhost} />
    </Page>
  )
}

/** The newest dead letters of a group, or the oldest of a queue. A redrive takes all that match the search. */
export function Letters(source: Source): ReactNode {
  const isGroup = source.vhost === undefined
  const { values, text, choice } = useFields({ from: '', to: '', key: '', grep: '', cause: '', origin: '' })
  const [search, setSearch] = useState(values)
  const input = { ...search, ...inputOf(source), newestFirst: isGroup || undefined }
  const query = useVerb<Letter & QueuedLetter>(
    'dlq list',
    { ...input, max: LISTED_MAX },
    { refreshMs: false },
  )
  const actions = (
    <>
      <RedriveButton source={source} selection={search} label={t('Redrive all that match')} />
      <DeleteLettersButton source={source} selection={search} label={t('Delete all that match')} />
      <ExportLinks verb="dlq list" input={{ ...input, max: EXPORTED_MAX }} />
    </>
  )
  const causes = Object.entries(causesOf(isGroup)).map(([value, label]) => ({ value, label }))
  return (
    <>
      <SearchForm onSubmit={() => (values === search ? void query.refetch() : setSearch(values))}>
        <TimeInput label={t('From')} isStart {...choice('from')} />
        <TimeInput label={t('Until')} {...choice('to')} />
        <TextInput label={isGroup ? t('Key') : t('Routing key')} {...text('key')} />
        <TextInput label={t('Text in body, keys or reason')} {...text('grep')} />
        <TextInput label={isGroup ? t('Topic') : t('Died in')} {...text('origin')} />
        <NativeSelect
          label={t('Cause')}
          data={[{ value: '', label: t('Any') }, ...causes]}
          {...text('cause')}
        />
      </SearchForm>
      <VerbPanel title={t('Dead letters')} query={query} actions={actions}>
        {(rows) => (
          <>
            <NewestHint count={rows.length} areOldest={!isGroup} />
            {isGroup ? (
              <LetterRows group={source.name} rows={rows} />
            ) : (
              <QueuedRows source={source} rows={rows} />
            )}
          </>
        )}
      </VerbPanel>
    </>
  )
}

function QueuedRows({
  source,
  rows,
}: {
  readonly source: Source
  readonly rows: readonly QueuedLetter[]
}): ReactNode {
  return (
    <DataTable
      label={t('Dead letters')}
      empty={t('No dead letters match.')}
      rows={rows}
      pageSize={25}
      keyOf={({ id }) => id}
      columns={[
        { title: t('Stored'), key: 'storedMs', kind: 'time' },
        { title: t('Died in'), key: 'origin' },
        { title: t('Cause'), key: 'cause', cell: (row) => reasonOf(row, false) },
        ...contentColumns<QueuedLetter>(
          (row) => [
            [t('Exchange'), row.exchange],
            [t('Routing key'), row.routingKey],
          ],
          ({ id }) => actionsOf(source, id),
        ),
      ]}
    />
  )
}

function LetterRows({
  group,
  rows,
}: {
  readonly group: string
  readonly rows: readonly Letter[]
}): ReactNode {
  return (
    <DataTable
      label={t('Dead letters')}
      empty={t('No dead letters match.')}
      rows={rows}
      pageSize={25}
      keyOf={({ offsetId }) => offsetId}
      columns={[
        storedColumn(),
        { title: t('State'), key: 'isRedriven', cell: stateAndReasonOf },
        { title: t('Topic'), key: 'origin' },
        { title: t('Keys'), key: 'keys' },
        { title: t('Attempts'), key: 'retries', kind: 'number' },
        bodyColumn(),
        {
          title: t('Actions'),
          kind: 'actions',
          cell: ({ offsetId }) => actionsOf({ name: group }, offsetId),
        },
      ]}
    />
  )
}

function actionsOf(source: Source, id: string): ReactNode {
  return (
    <>
      <RedriveButton source={source} selection={{ id }} />
      <DeleteLettersButton source={source} selection={{ id }} />
    </>
  )
}

function stateAndReasonOf(letter: Letter): ReactNode {
  return (
    <>
      {stateOf(letter)}
      <div title={t('Reason')} style={{ overflowWrap: 'anywhere' }}>
        {reasonOf(letter, true)}
      </div>
    </>
  )
}

function causesOf(isGroup: boolean): Readonly<Record<string, string>> {
  if (!isGroup)
    return {
      rejected: t('Rejected'),
      expired: t('Expired'),
      maxlen: t('The queue was full'),
      delivery_limit: t('No retries left'),
    }
  return {
    exhausted: t('No retries left'),
    rejected: t('Rejected'),
    unacknowledged: t('Never acknowledged'),
    ordered: t('Failed in an ordered queue'),
    tooLarge: t('Too large for a retry'),
    denied: t('Denied by a policy'),
  }
}

function reasonOf({ cause, reason }: Pick<Letter, 'cause' | 'reason'>, isGroup: boolean): ReactNode {
  const text = new Map(Object.entries(causesOf(isGroup))).get(cause) ?? t('Unknown')
  return reason ? `${text}: ${excerptOf(reason)}` : text
}

function stateOf({ isRedriven }: Letter): ReactNode {
  if (!isKnown(isRedriven)) return undefined
  return isRedriven ? (
    <Pill tone="good">{t('Redriven')}</Pill>
  ) : (
    <Pill tone="warning">{t('Not redriven')}</Pill>
  )
}
