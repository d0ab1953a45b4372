import type { ReactNode } from 'react'
import { useVerb } from '../../api/queries.ts'
import { Page } from '../../parts/page.tsx'
import { VerbPanel } from '../../parts/panel.tsx'
import { t } from '../../text/language.ts'
import { LettersTable, type SourceRow } from './letters-table.tsx'

export function DeadLettersPage(): ReactNode {
  const sources = useVerb<SourceRow>('dlq summary')
  return (
    <Page title={t('Dead letters')}>
      <VerbPanel title={t('Groups and queues with dead letters')} query={sources}>
        {(rows) => <LettersTable groups={rows} pageSize={50} />}
      </VerbPanel>
    </Page>
  )
}
