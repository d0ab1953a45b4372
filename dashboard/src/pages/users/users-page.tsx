import type { ReactNode } from 'react'
import { Page, PageTabs } from '../../parts/page.tsx'
import { t } from '../../text/language.ts'
import { PermissionTest } from './permission-test.tsx'
import { Policies } from './policies.tsx'
import { Users } from './users.tsx'

export function UsersPage(): ReactNode {
  return (
    <Page title={t('Users and policies')}>
      <PageTabs
        tabs={[
          { name: 'users', title: t('Users'), content: <Users /> },
          { name: 'policies', title: t('Policies'), content: <Policies /> },
          { name: 'test', title: t('Test a permission'), content: <PermissionTest /> },
        ]}
      />
    </Page>
  )
}
