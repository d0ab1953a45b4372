import { NativeSelect, Text, TextInput } from '@mantine/core'
import { type ReactNode, useState } from 'react'
import { useVerb } from '../../api/queries.ts'
import type { Maybe } from '../../api/rows.ts'
import { DataTable } from '../../parts/data-table.tsx'
import { ExportLinks } from '../../parts/export-links.tsx'
import { EXPORTED_MAX, LISTED_MAX, NewestHint } from '../../parts/newest.tsx'
import { Pill } from '../../parts/notice.tsx'
import { Page } from '../../parts/page.tsx'
import { VerbPanel } from '../../parts/panel.tsx'
import { SearchForm } from '../../parts/search-form.tsx'
import { TimeInput } from '../../parts/time-input.tsx'
import { useFields } from '../../parts/use-fields.ts'
import { constantText } from '../../text/constants.ts'
import { numberText, UNKNOWN } from '../../text/format.ts'
import { t } from '../../text/language.ts'

interface Entry {
  readonly atMs: number
  readonly broker: string
  readonly brokerAddress: string
  readonly user: Maybe<string>
  readonly address: string
  readonly via: Maybe<string>
  readonly request: string
  readonly subject: Maybe<string>
  readonly details: Maybe<string>
  readonly outcome: string
  /** Repeats of a request are one entry. */
  readonly count: number
}

const REFRESH_MS = 15_000

export function AuditPage(): ReactNode {
  const { values, text, choice } = useFields({ kind: '', user: '', grep: '', from: '', to: '' })
  const [search, setSearch] = useState(values)
  const [request, setRequest] = useState<string>()
  const input = request === undefined ? search : { ...search, grep: '', request }
  const query = useVerb<Entry>('broker audit', { ...input, max: LISTED_MAX }, { refreshMs: REFRESH_MS })
  const submit = (): void => {
    if (values === search) return void query.refetch()
    // the server knows a request only by its constant
    const known = [request, ...(query.data?.rows ?? []).map((row) => row.request)]
    setRequest(
      known.find((each) => each && constantText(each).toLowerCase() === values.grep.trim().toLowerCase()),
    )
    setSearch(values)
  }
  return (
    <Page title={t('Audit log')}>
      <SearchForm onSubmit={submit}>
        <TextInput label={t('User')} {...text('user')} />
        <TimeInput label={t('From')} isStart {...choice('from')} />
        <TimeInput label={t('Until')} {...choice('to')} />
        <NativeSelect label={t('Type')} data={kinds()} {...text('kind')} />
        <TextInput label={t('Text')} {...text('grep')} />
      </SearchForm>
      <VerbPanel
        title={t('Changes, and reads of messages')}
        query={query}
        actions={
          query.isSuccess && <ExportLinks verb="broker audit" input={{ ...input, max: EXPORTED_MAX }} />
        }
      >
        {(rows) => (
          <>
            <NewestHint count={rows.length} />
            <DataTable
              label={t('Audit log')}
              empty={t('No entries match.')}
              rows={rows}
              pageSize={25}
              columns={[
                { title: t('Time'), key: 'atMs', kind: 'time' },
                {
                  title: t('User'),
                  key: 'user',
                  cell: ({ user, address, via }) => linesOf(user, [address, via].filter(Boolean).join(' ')),
                },
                {
                  title: t('Request'),
                  key: 'request',
                  cell: requestOf,
                },
                {
                  title: t('Resource'),
                  key: 'subject',
                  kind: 'long',
                  cell: ({ subject, details }) => linesOf(subject, details),
                },
                { title: t('Result'), key: 'outcome', cell: outcomeOf },
              ]}
            />
          </>
        )}
      </VerbPanel>
    </Page>
  )
}

function kinds(): { value: string; label: string }[] {
  return [
    { value: '', label: t('All') },
    { value: 'changes', label: t('Changes') },
    { value: 'messages', label: t('Reads and sends of messages') },
    { value: 'refusals', label: t('Denied or failed') },
  ]
}

function requestOf({ request, broker, brokerAddress, count }: Entry): ReactNode {
  const place = `${broker} ${brokerAddress}`
  // commands and exports have the constant
  const name = <span title={request}>{constantText(request)}</span>
  return linesOf(name, count > 1 ? `${place}, ${t('{count} times', { count: numberText(count) })}` : place)
}

function linesOf(first: ReactNode, second: Maybe<string>): ReactNode {
  return (
    <>
      {first || UNKNOWN}
      <Text component="div" size="xs" c="dimmed">
        {second}
      </Text>
    </>
  )
}

function outcomeOf({ outcome }: Entry): ReactNode {
  if (outcome === 'ok') return <Pill tone="good">{t('OK')}</Pill>
  return <Pill tone="bad">{outcome === 'refused' ? t('Denied') : t('Failed')}</Pill>
}
