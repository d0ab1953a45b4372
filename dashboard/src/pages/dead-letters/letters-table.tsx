import { type ReactNode, useMemo } from 'react'
import type { GroupRow } from '../../api/rows.ts'
import { DataTable } from '../../parts/data-table.tsx'
import { Link } from '../../parts/links.tsx'
import { isKnown } from '../../text/format.ts'
import { t } from '../../text/language.ts'
import { RedriveButton } from './redrive-form.tsx'

/** The groups that have dead letters. */
export function LettersTable({
  groups,
  pageSize,
}: {
  readonly groups: readonly GroupRow[]
  readonly pageSize: number
}): ReactNode {
  const rows = useMemo(() => groups.filter(({ deadLetters }) => (deadLetters ?? 0) > 0), [groups])
  const linkOf = ({ group }: GroupRow): ReactNode => (
    <Link page="group-letters" params={{ name: group }}>
      {group}
    </Link>
  )
  return (
    <DataTable
      label={t('Dead letters')}
      empty={
        groups.every(({ deadLetters }) => isKnown(deadLetters))
          ? t('No group has dead letters.')
          : t('None were found, but the dead letters of some groups are unknown.')
      }
      rows={rows}
      pageSize={pageSize}
      order={{ key: 'deadLettersOpen', direction: 'descending' }}
      keyOf={({ group }) => group}
      columns={[
        { title: t('Group'), key: 'group', cell: linkOf },
        { title: t('Dead letters'), key: 'deadLetters', kind: 'number' },
        { title: t('Not redriven'), key: 'deadLettersOpen', kind: 'number' },
        { title: t('Actions'), kind: 'actions', cell: ({ group }) => <RedriveButton group={group} /> },
      ]}
    />
  )
}
