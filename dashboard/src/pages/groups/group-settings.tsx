import { Checkbox, TextInput } from '@mantine/core'
import type { ReactNode } from 'react'
import { useVerb } from '../../api/queries.ts'
import { ChangeForm } from '../../parts/change-form.tsx'
import { DataTable } from '../../parts/data-table.tsx'
import { ChangeButton } from '../../parts/dialog.tsx'
import { useNames } from '../../parts/name-input.tsx'
import { VerbPanel } from '../../parts/panel.tsx'
import { useFields } from '../../parts/use-fields.ts'
import { t } from '../../text/language.ts'

interface Config {
  readonly broker: string
  readonly consumeEnable: boolean
  readonly consumeBroadcastEnable: boolean
  readonly consumeMessageOrderly: boolean
  readonly retryMaxTimes: number
}

export function GroupSettings({ group }: { readonly group: string }): ReactNode {
  const query = useVerb<Config>('group config', { group })
  const config = query.data?.rows?.[0]
  const edit = config && (
    <ChangeButton look="row" label={t('Edit')} title={t('Edit group {group}', { group })}>
      <GroupForm group={group} config={config} />
    </ChangeButton>
  )
  return (
    <VerbPanel title={t('Settings')} query={query} actions={edit}>
      {(rows) => (
        <DataTable
          label={t('Settings')}
          empty={t('Nothing matches.')}
          rows={rows}
          columns={[
            { title: t('Broker'), key: 'broker' },
            { title: t('May consume'), key: 'consumeEnable' },
            { title: t('May broadcast'), key: 'consumeBroadcastEnable' },
            { title: t('Consumes in order'), key: 'consumeMessageOrderly' },
            { title: t('Retries before a dead letter'), key: 'retryMaxTimes', kind: 'number' },
          ]}
        />
      )}
    </VerbPanel>
  )
}

/** Creates a group, or changes the given one. */
export function GroupForm({
  group,
  config,
}: {
  readonly group?: string
  readonly config?: Config
}): ReactNode {
  const first = {
    group: group ?? '',
    enable: String(config?.consumeEnable ?? true),
    broadcast: String(config?.consumeBroadcastEnable ?? true),
    orderly: String(config?.consumeMessageOrderly ?? false),
    retryMax: String(config?.retryMaxTimes ?? 16),
  }
  const { values, text, flag } = useFields(first)
  // the verb would change it
  const isTaken = useNames('group', values.group)?.includes(values.group.trim()) && !config
  return (
    <ChangeForm
      verb="group create"
      obstacle={isTaken ? t('This group exists. Open it to change its settings.') : undefined}
      input={{ ...values, group: values.group.trim() }}
      action={config ? t('Save') : t('Create')}
    >
      {!config && <TextInput data-autofocus label={t('Name')} required {...text('group')} />}
      <TextInput label={t('Retries before a dead letter')} type="number" min={-1} {...text('retryMax')} />
      <Checkbox label={t('May consume')} {...flag('enable')} />
      <Checkbox label={t('May broadcast')} {...flag('broadcast')} />
      <Checkbox label={t('Consumes in order')} {...flag('orderly')} />
    </ChangeForm>
  )
}
