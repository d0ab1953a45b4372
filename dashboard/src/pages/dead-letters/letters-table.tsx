import { type ReactNode, useMemo } from 'react'
import type { Maybe } from '../../api/rows.ts'
import { DataTable } from '../../parts/data-table.tsx'
import { Link } from '../../parts/links.tsx'
import { isKnown } from '../../text/format.ts'
import { t } from '../../text/language.ts'
import { RedriveButton } from './redrive-form.tsx'
import type { Source } from './source.ts'

export interface SourceRow {
  readonly group?: string
  readonly queueName?: string
  readonly vhost?: string
  readonly deadLetters: Maybe<number>
  readonly deadLettersOpen: Maybe<number>
}

function sourceOf({ group, queueName = '', vhost }: SourceRow): Source {
  return { name: group ?? queueName, vhost }
}

/** The groups and queues that have dead letters. */
export function LettersTable({
  groups,
  pageSize,
}: {
  readonly groups: readonly SourceRow[]
  readonly pageSize: number
}): ReactNode {
  const rows = useMemo(() => groups.filter(({ deadLetters }) => (deadLetters ?? 0) > 0), [groups])
  const linkOf = (row: SourceRow): ReactNode => (
    <Link page="group-letters" params={{ ...sourceOf(row) }}>
      {sourceOf(row).name}
    </Link>
  )
  const kindOf = ({ vhost }: SourceRow): string =>
    vhost === undefined ? t('Group') : t('Queue in {vhost}', { vhost })
  return (
    <DataTable
      label={t('Dead letters')}
      empty={
        groups.every(({ deadLetters }) => isKnown(deadLetters))
          ? t('No group or queue has dead letters.')
          : t('None were found, but the dead letters of some groups are unknown.')
      }
      rows={rows}
      pageSize={pageSize}
      order={{ key: 'deadLettersOpen', direction: 'descending' }}
      keyOf={(row) => JSON.stringify(sourceOf(row))}
      columns={[
        { title: t('Name'), cell: linkOf },
        { title: t('Type'), cell: kindOf },
        { title: t('Dead letters'), key: 'deadLetters', kind: 'number' },
        { title: t('Not redriven'), key: 'deadLettersOpen', kind: 'number' },
        { title: t('Actions'), kind: 'actions', cell: (row) => <RedriveButton source={sourceOf(row)} /> },
      ]}
    />
  )
}
