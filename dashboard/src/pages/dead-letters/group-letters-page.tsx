import { Button, TextInput } from '@mantine/core'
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
import { bodyColumn, excerptOf, storedColumn } from '../messages/message-table.tsx'
import { RedriveButton } from './redrive-form.tsx'

interface Letter extends MessageRow {
  readonly origin: string
  readonly cause: string
  readonly reason?: Maybe<string>
  readonly isRedriven: Maybe<boolean>
}

export function GroupLettersPage(): ReactNode {
  const { name: group = '' } = useRoute().params
  const toGroup = (
    <Button component="a" variant="default" href={hrefOf('group', { name: group })}>
      {t('Open the group')}
    </Button>
  )
  return (
    <Page kind={t('Dead letters')} title={group} actions={toGroup}>
      <Letters group={group} />
    </Page>
  )
}

/** The newest dead letters of a group. A redrive takes all that match the search. */
export function Letters({ group }: { readonly group: string }): ReactNode {
  const { values, text, choice } = useFields({ from: '', to: '', key: '' })
  const [search, setSearch] = useState(values)
  const input = { ...search, group, newestFirst: true }
  const query = useVerb<Letter>('dlq list', { ...input, max: LISTED_MAX }, { refreshMs: false })
  const actions = (
    <>
      <RedriveButton group={group} selection={search} label={t('Redrive all that match')} />
      <ExportLinks verb="dlq list" input={{ ...input, max: EXPORTED_MAX }} />
    </>
  )
  return (
    <>
      <SearchForm onSubmit={() => (values === search ? void query.refetch() : setSearch(values))}>
        <TimeInput label={t('From')} isStart {...choice('from')} />
        <TimeInput label={t('Until')} {...choice('to')} />
        <TextInput label={t('Key')} {...text('key')} />
      </SearchForm>
      <VerbPanel title={t('Dead letters')} query={query} actions={actions}>
        {(rows) => (
          <>
            <NewestHint count={rows.length} />
            <LetterRows group={group} rows={rows} />
          </>
        )}
      </VerbPanel>
    </>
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
          cell: ({ offsetId }) => <RedriveButton group={group} selection={{ id: offsetId }} />,
        },
      ]}
    />
  )
}

function stateAndReasonOf(letter: Letter): ReactNode {
  return (
    <>
      {stateOf(letter)}
      <div title={t('Reason')} style={{ overflowWrap: 'anywhere' }}>
        {reasonOf(letter)}
      </div>
    </>
  )
}

function reasonOf({ cause, reason }: Letter): ReactNode {
  const causes: Readonly<Record<string, string>> = {
    exhausted: t('No retries left'),
    rejected: t('Rejected'),
    unacknowledged: t('Never acknowledged'),
    ordered: t('Failed in an ordered queue'),
    tooLarge: t('Too large for a retry'),
    denied: t('Denied by a policy'),
  }
  const text = causes[cause] ?? t('Unknown')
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
