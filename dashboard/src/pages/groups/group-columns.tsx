import type { GroupRow } from '../../api/rows.ts'
import type { Column } from '../../parts/columns.ts'
import { NameLink } from '../../parts/links.tsx'
import { t } from '../../text/language.ts'
import { GroupState } from './group-state.tsx'

/** Columns of all lists of groups. */
export function groupColumns(): Column<GroupRow>[] {
  return [
    { title: t('Group'), key: 'group', cell: ({ group }) => <NameLink page="group" name={group} /> },
    { title: t('State'), key: 'state', cell: (row) => <GroupState group={row} /> },
    { title: t('Members'), key: 'members', kind: 'number' },
    { title: t('Lag'), key: 'lag', kind: 'number' },
    { title: t('Lag in time'), key: 'lagSeconds', kind: 'seconds' },
    { title: t('Out per second'), key: 'outPerSecond', kind: 'number' },
  ]
}
