import { TextInput } from '@mantine/core'
import type { ReactNode } from 'react'
import { useVerb, type VerbQuery } from '../../api/queries.ts'
import type { TopicSettingRow } from '../../api/rows.ts'
import { DataTable } from '../../parts/data-table.tsx'
import { VerbPanel } from '../../parts/panel.tsx'
import type { Fields } from '../../parts/use-fields.ts'
import { t } from '../../text/language.ts'

export function useTopicSettings(topic: string): VerbQuery<TopicSettingRow> {
  return useVerb('topic describe', { topic, unset: true }, { refreshMs: false })
}

/** An input for each setting of a protocol. `changes` gets only those that the user has touched. */
export function SettingInputs({
  topic,
  broker,
  changes,
}: {
  readonly topic: string
  /** Empty: all. */
  readonly broker: string
  readonly changes: Fields<string>
}): ReactNode {
  const rows =
    useTopicSettings(topic).data?.rows?.filter((row) => broker === '' || row.broker === broker) ?? []
  const present = new Map(rows.flatMap(({ config, value }) => (config ? [[config, value] as const] : [])))
  return [...present].map(([name, value]) => (
    <TextInput
      key={name}
      label={name}
      placeholder={t('Default')}
      {...changes.text(name)}
      value={changes.values[name] ?? value ?? ''}
    />
  ))
}

export function TopicSettings({ query }: { readonly query: VerbQuery<TopicSettingRow> }): ReactNode {
  return (
    <VerbPanel title={t('Settings')} query={query}>
      {(rows) => (
        <DataTable
          label={t('Settings')}
          empty={t('None')}
          rows={rows}
          pageSize={20}
          columns={[
            { title: t('Broker'), key: 'broker' },
            { title: t('Name'), key: 'setting', cell: ({ config, setting }) => config ?? setting },
            {
              title: t('Value'),
              key: 'value',
              kind: 'code',
              cell: ({ note, value }) => (note ? `${value} (${note})` : (value ?? t('Default'))),
            },
          ]}
        />
      )}
    </VerbPanel>
  )
}
