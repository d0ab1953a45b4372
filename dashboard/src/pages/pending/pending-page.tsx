import type { ReactNode } from 'react'
import { Page, PageTabs } from '../../parts/page.tsx'
import { t } from '../../text/language.ts'
import { Delays } from './delays.tsx'
import { Transactions } from './transactions.tsx'

export function PendingPage(): ReactNode {
  return (
    <Page title={t('Delays and transactions')}>
      <PageTabs
        tabs={[
          { name: 'delays', title: t('Delayed messages'), content: <Delays /> },
          { name: 'transactions', title: t('Transactions'), content: <Transactions /> },
        ]}
      />
    </Page>
  )
}
