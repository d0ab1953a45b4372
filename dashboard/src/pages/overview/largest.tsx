import { Text } from '@mantine/core'
import type { ReactNode } from 'react'
import type { VerbQuery } from '../../api/queries.ts'
import type { Column } from '../../parts/columns.ts'
import { DataTable } from '../../parts/data-table.tsx'
import { DestinationLink, type DestinationRow, kindText } from '../../parts/destinations.tsx'
import { Link } from '../../parts/links.tsx'
import { Pill } from '../../parts/notice.tsx'
import { VerbPanel } from '../../parts/panel.tsx'
import { t } from '../../text/language.ts'
import { GroupState } from '../groups/group-state.tsx'

export interface Totals {
  readonly backlog: number
  readonly deadLetters: number
  readonly bytes: number
  readonly areLettersKnown: boolean
  readonly areLettersOpen: boolean
}

interface Props {
  readonly query: VerbQuery<DestinationRow, Totals>
}

export function Backlogs({ query }: Props): ReactNode {
  return (
    <Largest
      {...{
        query,
        title: t('Largest backlogs'),
        empty: t('Nothing has unread messages.'),
        by: 'backlog',
        countMax: 10,
      }}
      columns={[
        { title: t('State'), cell: stateOf },
        { title: t('Backlog'), key: 'backlog', kind: 'number' },
        { title: t('Lag in time'), key: 'ageSeconds', kind: 'seconds' },
      ]}
    />
  )
}

export function Letters({ query }: Props): ReactNode {
  const empty =
    query.data?.record?.areLettersKnown === false
      ? t('None were found, but the dead letters of some groups are unknown.')
      : t('There are no open dead letters.')
  return (
    <Largest
      {...{ query, title: t('Dead letters'), empty, by: 'deadLetters', countMax: 10 }}
      columns={[{ title: t('Dead letters'), key: 'deadLetters', kind: 'number' }]}
    />
  )
}

export function Sizes({ query }: Props): ReactNode {
  return (
    <Largest
      {...{ query, title: t('Largest on disk'), empty: t('No sizes are known.'), by: 'bytes', countMax: 5 }}
      columns={[{ title: t('Size'), key: 'bytes', kind: 'bytes' }]}
    />
  )
}

interface LargestProps extends Props {
  readonly title: string
  readonly empty: string
  readonly by: 'backlog' | 'deadLetters' | 'bytes'
  readonly countMax: number
  readonly columns: readonly Column<DestinationRow>[]
}

function Largest({ by, columns, countMax, empty, query, title }: LargestProps): ReactNode {
  const linkOf = (row: DestinationRow): ReactNode =>
    by === 'deadLetters' && row.kind === 'group' ? (
      <Link page="group-letters" params={{ name: row.name }}>
        {row.name}
      </Link>
    ) : (
      <DestinationLink to={row} />
    )
  const nameOf = (row: DestinationRow): ReactNode => (
    <div>
      <Text size="xs" c="dimmed">
        {kindText(row)}
      </Text>
      {linkOf(row)}
    </div>
  )
  return (
    <VerbPanel title={title} query={query}>
      {(rows) => (
        <DataTable
          label={title}
          empty={empty}
          rows={rows
            // the backlog of a topic is that of its groups
            .filter((row) => (row[by] ?? 0) > 0 && (by === 'bytes' || row.kind !== 'topic'))
            .sort((one, other) => (other[by] ?? 0) - (one[by] ?? 0))
            .slice(0, countMax)}
          columns={[{ title: t('Name'), key: 'name', cell: nameOf }, ...columns]}
        />
      )}
    </VerbPanel>
  )
}

function stateOf(row: DestinationRow): ReactNode {
  if (row.state === 'offline') return <Pill tone="plain">{t('Offline')}</Pill>
  if (row.state === 'noMembers' && row.kind !== 'group')
    return <Pill tone="warning">{t('No consumers')}</Pill>
  return <GroupState group={row} />
}
