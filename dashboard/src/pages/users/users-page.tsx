import type { ReactNode } from 'react'
import { useSession } from '../../api/session.ts'
import { Notice } from '../../parts/notice.tsx'
import { Page, PageTabs } from '../../parts/page.tsx'
import { t } from '../../text/language.ts'
import { DeviceRules } from './device-rules.tsx'
import { PermissionTest } from './permission-test.tsx'
import { Policies } from './policies.tsx'
import { Users } from './users.tsx'

export function UsersPage(): ReactNode {
  if (useSession().data?.needsLogin === false)
    return (
      <Page title={t('Users and policies')}>
        <Notice tone="plain">
          {t(
            'Authentication is off, so there are no users. To use them, set authenticationEnabled and authorizationEnabled on the brokers.',
          )}
        </Notice>
      </Page>
    )
  return (
    <Page title={t('Users and policies')}>
      <PageTabs
        tabs={[
          { name: 'users', title: t('Users'), content: <Users /> },
          { name: 'policies', title: t('Policies'), content: <Policies /> },
          { name: 'devices', title: t('Rules for devices'), content: <DeviceRules /> },
          { name: 'test', title: t('Test a permission'), content: <PermissionTest /> },
        ]}
      />
    </Page>
  )
}
