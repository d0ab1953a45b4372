import { Group } from '@mantine/core'
import type { ReactNode } from 'react'
import { useVerb } from '../../api/queries.ts'
import type { Maybe } from '../../api/rows.ts'
import type { Column } from '../../parts/columns.ts'
import { DataTable } from '../../parts/data-table.tsx'
import { Notice, Pill } from '../../parts/notice.tsx'
import { VerbPanel } from '../../parts/panel.tsx'
import { constantText } from '../../text/constants.ts'
import { isKnown } from '../../text/format.ts'
import { t } from '../../text/language.ts'

interface Member {
  readonly client: string
  readonly address: Maybe<string>
  readonly language: Maybe<string>
  readonly version: Maybe<string>
  readonly queues: Maybe<number>
  readonly lag: Maybe<number>
  readonly lagSeconds: Maybe<number>
  readonly inFlight: Maybe<number>
  readonly inFlightSeconds: Maybe<number>
  readonly isSlow: Maybe<boolean>
  readonly subscriptionList: Maybe<readonly { readonly topic: string; readonly filter: string }[]>
  readonly contradictionList: Maybe<readonly string[]>
}

export function Members({ group }: { readonly group: string }): ReactNode {
  const query = useVerb<Member>('group members', { group })
  const contradicted = new Set(query.data?.rows?.flatMap(({ contradictionList }) => contradictionList ?? []))
  return (
    <VerbPanel title={t('Members')} query={query}>
      {(rows) => (
        <>
          {contradicted.size > 0 && (
            <Notice tone="bad">
              {t(
                'The members subscribe to {topics} differently, so some messages reach none of them. Give all members the same subscriptions, or use one group for each.',
                { topics: [...contradicted].join(', ') },
              )}
            </Notice>
          )}
          <DataTable
            label={t('Members')}
            empty={t('No member is connected.')}
            rows={rows}
            order={{ key: rows.every(pops) ? 'inFlightSeconds' : 'lag', direction: 'descending' }}
            columns={[
              { title: t('Member'), key: 'client', kind: 'long' },
              { title: t('State'), key: 'isSlow', cell: stateOf },
              ...workColumns(rows),
              { title: t('Subscriptions'), kind: 'long', cell: subscriptionsOf },
              { title: t('Address'), key: 'address' },
              {
                title: t('Library'),
                key: 'language',
                cell: ({ language, version }) =>
                  [language && constantText(language), version].filter(Boolean).join(' '),
              },
            ]}
          />
        </>
      )}
    </VerbPanel>
  )
}

function pops({ inFlight }: Member): boolean {
  return isKnown(inFlight)
}

/** Members that pop have messages in flight instead of queues with a lag. */
function workColumns(members: readonly Member[]): Column<Member>[] {
  const ofQueues: Column<Member>[] = [
    { title: t('Queues'), key: 'queues', kind: 'number' },
    { title: t('Lag'), key: 'lag', kind: 'number' },
    { title: t('Lag in time'), key: 'lagSeconds', kind: 'seconds' },
  ]
  const ofPops: Column<Member>[] = [
    { title: t('Not acknowledged'), key: 'inFlight', kind: 'number' },
    { title: t('Held for'), key: 'inFlightSeconds', kind: 'seconds' },
  ]
  return [...(members.every(pops) ? [] : ofQueues), ...(members.some(pops) ? ofPops : [])]
}

function stateOf({ isSlow, contradictionList }: Member): ReactNode {
  const contradicts = (contradictionList?.length ?? 0) > 0
  if (!isSlow && !contradicts) return isKnown(isSlow) ? <Pill tone="good">{t('OK')}</Pill> : undefined
  return (
    <Group gap={4}>
      {isSlow && <Pill tone="bad">{t('Slow')}</Pill>}
      {contradicts && <Pill tone="bad">{t('Contradiction')}</Pill>}
    </Group>
  )
}

function subscriptionsOf({ subscriptionList }: Member): ReactNode {
  if (!subscriptionList?.length) return undefined
  return subscriptionList.map(({ topic, filter }) => (
    <div key={topic}>
      {topic}: <code className="code">{filter}</code>
    </div>
  ))
}
