import type { ReactNode } from 'react'
import { useVerb } from '../../api/queries.ts'
import type { GroupRow } from '../../api/rows.ts'
import { Page } from '../../parts/page.tsx'
import { VerbPanel } from '../../parts/panel.tsx'
import { t } from '../../text/language.ts'
import { LettersTable } from './letters-table.tsx'

export function DeadLettersPage(): ReactNode {
  const groups = useVerb<GroupRow>('group summary')
  return (
    <Page title={t('Dead letters')}>
      <VerbPanel title={t('Groups with dead letters')} query={groups}>
        {(rows) => <LettersTable groups={rows} pageSize={50} />}
      </VerbPanel>
    </Page>
  )
}
