import type { ReactNode } from 'react'
import { useVerb } from '../../api/queries.ts'
import type { GroupRow } from '../../api/rows.ts'
import { DataTable } from '../../parts/data-table.tsx'
import { ChangeButton } from '../../parts/dialog.tsx'
import { NameLinks } from '../../parts/links.tsx'
import { Page } from '../../parts/page.tsx'
import { VerbPanel } from '../../parts/panel.tsx'
import { t } from '../../text/language.ts'
import { groupColumns } from './group-columns.tsx'
import { GroupForm } from './group-settings.tsx'

export function GroupsPage(): ReactNode {
  const groups = useVerb<GroupRow>('group summary')
  const create = (
    <ChangeButton look="main" label={t('Create group')}>
      <GroupForm />
    </ChangeButton>
  )
  return (
    <Page title={t('Groups')} actions={create}>
      <VerbPanel title={t('All groups')} query={groups}>
        {(rows) => (
          <DataTable
            label={t('Groups')}
            empty={t('No groups exist. A consumer creates its group when it starts.')}
            rows={rows}
            searched={['group']}
            order={{ key: 'lag', direction: 'descending' }}
            keyOf={({ group }) => group}
            columns={[
              ...groupColumns(),
              { title: t('Retries'), key: 'retryLag', kind: 'number' },
              { title: t('Dead letters'), key: 'deadLetters', kind: 'number' },
              { title: t('Topics'), cell: topicsOf },
            ]}
          />
        )}
      </VerbPanel>
    </Page>
  )
}

function topicsOf({ topicList }: GroupRow): ReactNode {
  if (topicList?.length === 0) return t('None')
  return topicList && <NameLinks page="topic" items={topicList.map(({ topic }) => ({ name: topic }))} />
}
