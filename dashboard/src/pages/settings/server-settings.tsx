import { NativeSelect, Text, TextInput } from '@mantine/core'
import type { ReactNode } from 'react'
import { useVerb } from '../../api/queries.ts'
import { acrossBrokers } from '../../parts/across-brokers.ts'
import { ChangeForm } from '../../parts/change-form.tsx'
import { DataTable } from '../../parts/data-table.tsx'
import { ChangeButton } from '../../parts/dialog.tsx'
import { VerbPanel } from '../../parts/panel.tsx'
import { useFields } from '../../parts/use-fields.ts'
import { t } from '../../text/language.ts'

interface Setting {
  readonly name: string
  readonly value: string
}

interface BrokerSetting extends Setting {
  readonly broker: string
  /** False if only a restart can change it. Brokers of RocketMQ do not report it. */
  readonly isDynamic?: boolean
}

const REFRESH_MS = 30_000

export function BrokerSettings(): ReactNode {
  const query = useVerb<BrokerSetting>('broker config', {}, { refreshMs: REFRESH_MS })
  const brokers = [...new Set(query.data?.rows?.map(({ broker }) => broker))]
  const editButtonOf = (setting: BrokerSetting): ReactNode =>
    setting.isDynamic !== false && (
      <ChangeButton look="row" label={t('Edit')} title={setting.name}>
        <SettingForm setting={setting} brokers={brokers} />
      </ChangeButton>
    )
  return (
    <VerbPanel title={t('Settings of the brokers')} query={query}>
      {(rows) => (
        <DataTable
          label={t('Settings of the brokers')}
          empty={t('No broker is registered.')}
          rows={acrossBrokers(rows)}
          searched={['name', 'value']}
          order={{ key: 'name', direction: 'ascending' }}
          keyOf={({ name, broker }) => `${name} ${broker}`}
          columns={[
            { title: t('Name'), key: 'name', kind: 'long' },
            { title: t('Value'), key: 'value', kind: 'code', cell: shownValue },
            { title: t('Brokers'), key: 'broker', kind: 'long' },
            { title: t('Actions'), kind: 'actions', cell: (setting) => editButtonOf(setting) || null },
          ]}
        />
      )}
    </VerbPanel>
  )
}

function SettingForm({
  setting,
  brokers,
}: {
  readonly setting: BrokerSetting
  readonly brokers: readonly string[]
}): ReactNode {
  const { values, text } = useFields({
    value: setting.value,
    broker: brokers.includes(setting.broker) ? setting.broker : '',
  })
  return (
    <ChangeForm verb="broker set" input={{ ...values, name: setting.name }} action={t('Save')}>
      <Text size="sm">{t('The change applies at once, and stays after a restart.')}</Text>
      <TextInput data-autofocus label={t('Value')} required {...text('value')} />
      <NativeSelect
        label={t('Brokers')}
        data={[{ value: '', label: t('All brokers') }, ...brokers]}
        {...text('broker')}
      />
    </ChangeForm>
  )
}

export function NamesrvSettings(): ReactNode {
  const query = useVerb<Setting & { readonly namesrv: string }>(
    'namesrv config',
    {},
    { refreshMs: REFRESH_MS },
  )
  return (
    <VerbPanel title={t('Settings of the NameServers')} query={query}>
      {(rows) => (
        <DataTable
          label={t('Settings of the NameServers')}
          empty={t('Nothing matches.')}
          rows={rows}
          searched={['name', 'value']}
          columns={[
            { title: t('Name'), key: 'name', kind: 'long' },
            { title: t('Value'), key: 'value', kind: 'code', cell: shownValue },
            { title: t('Address'), key: 'namesrv' },
          ]}
        />
      )}
    </VerbPanel>
  )
}

/** An empty value is known, so it is not a dash. */
function shownValue({ value }: Setting): ReactNode {
  return value === '' ? <i>{t('Empty')}</i> : value
}
