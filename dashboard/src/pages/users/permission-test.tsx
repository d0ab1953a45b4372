import { NativeSelect, TextInput } from '@mantine/core'
import { type ReactNode, useState } from 'react'
import type { Input } from '../../api/http.ts'
import { useVerb } from '../../api/queries.ts'
import type { Maybe } from '../../api/rows.ts'
import { acrossBrokers } from '../../parts/across-brokers.ts'
import { DataTable } from '../../parts/data-table.tsx'
import { VerbPanel } from '../../parts/panel.tsx'
import { SearchForm } from '../../parts/search-form.tsx'
import { useFields } from '../../parts/use-fields.ts'
import { t } from '../../text/language.ts'
import { ACTIONS, Decision } from './policies.tsx'

interface Verdict {
  readonly broker: string
  readonly isAllowed: boolean
  readonly reason: string
  readonly policy: Maybe<string>
}

/** Lets the brokers decide a request that is not made. */
export function PermissionTest(): ReactNode {
  const { values, text } = useFields({ user: '', type: 'Topic', name: '', action: 'Pub', sourceIp: '' })
  const [asked, setAsked] = useState<Input>()
  const query = useVerb<Verdict>('acl test', asked, { isEnabled: asked !== undefined })
  const { user, type, name, action, sourceIp } = values
  const types = [
    { value: 'Topic', label: t('Topic') },
    { value: 'Group', label: t('Group') },
    { value: 'Cluster', label: t('Cluster') },
    { value: 'Queue', label: t('Queue') },
    { value: 'Exchange', label: t('Exchange') },
    { value: 'Mqtt', label: t('MQTT topic') },
  ]
  return (
    <>
      <SearchForm
        action={t('Test')}
        onSubmit={() =>
          setAsked({
            user: user.trim(),
            resource: `${type}:${name.trim()}`,
            action,
            sourceIp: sourceIp.trim(),
          })
        }
      >
        <TextInput label={t('User')} required {...text('user')} />
        <NativeSelect label={t('Operation')} data={ACTIONS} {...text('action')} />
        <TextInput label={t('Source address')} placeholder="10.0.0.7" {...text('sourceIp')} />
        <NativeSelect label={t('Type')} data={types} {...text('type')} />
        <TextInput label={t('Name')} required {...text('name')} />
      </SearchForm>
      {asked && (
        <VerbPanel title={t('Result')} query={query}>
          {(rows) => (
            <DataTable
              label={t('Result')}
              empty={t('No broker is registered.')}
              rows={acrossBrokers(rows)}
              columns={[
                { title: t('Decision'), cell: ({ isAllowed }) => <Decision isAllowed={isAllowed} /> },
                { title: t('Reason'), key: 'reason', kind: 'long' },
                { title: t('Policy'), key: 'policy', kind: 'long' },
                { title: t('Brokers'), key: 'broker' },
              ]}
            />
          )}
        </VerbPanel>
      )}
    </>
  )
}
