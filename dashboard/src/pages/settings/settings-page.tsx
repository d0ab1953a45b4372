import { NativeSelect, SimpleGrid, useMantineColorScheme } from '@mantine/core'
import type { ReactNode } from 'react'
import { useSession } from '../../api/session.ts'
import { Facts, Page, PageTabs } from '../../parts/page.tsx'
import { Panel } from '../../parts/panel.tsx'
import { flagText, timeZone, UNKNOWN } from '../../text/format.ts'
import { setLanguage, t, useLanguage } from '../../text/language.ts'
import { BrokerSettings, NamesrvSettings } from './server-settings.tsx'

const SCHEMES = ['auto', 'light', 'dark'] as const
const OPENAPI_URL = 'api/v1/openapi.json'

export function SettingsPage(): ReactNode {
  return (
    <Page title={t('Settings')}>
      <PageTabs
        tabs={[
          { name: 'brokers', title: t('Brokers'), content: <BrokerSettings /> },
          { name: 'namesrvs', title: t('NameServers'), content: <NamesrvSettings /> },
          { name: 'dashboard', title: t('Dashboard'), content: <DashboardSettings /> },
        ]}
      />
    </Page>
  )
}

function DashboardSettings(): ReactNode {
  const { colorScheme, setColorScheme } = useMantineColorScheme()
  const session = useSession().data
  const labels = { auto: t('As the system'), light: t('Light'), dark: t('Dark') }
  return (
    <>
      <Panel title={t('In this browser')}>
        <SimpleGrid cols={{ base: 1, sm: 3 }}>
          <NativeSelect
            label={t('Language')}
            data={[
              { value: 'en', label: 'English' },
              { value: 'zh', label: '中文' },
            ]}
            value={useLanguage()}
            onChange={({ target }) => setLanguage(target.value === 'zh' ? 'zh' : 'en')}
          />
          <NativeSelect
            label={t('Colours')}
            data={SCHEMES.map((value) => ({ value, label: labels[value] }))}
            value={colorScheme}
            onChange={({ target }) => setColorScheme(SCHEMES[target.selectedIndex] ?? 'auto')}
          />
        </SimpleGrid>
      </Panel>
      <Panel title={t('Details')}>
        <Facts
          facts={[
            [t('Version'), session?.version],
            [t('NameServers'), session?.namesrv.join(', ')],
            [t('User'), session?.user ?? UNKNOWN],
            [t('Read-only'), flagText(session?.isReadOnly)],
            [t('Time zone'), timeZone()],
            [
              t('API for scripts'),
              <a key="api" className="link" href={OPENAPI_URL}>
                {OPENAPI_URL}
              </a>,
            ],
          ]}
        />
      </Panel>
    </>
  )
}
