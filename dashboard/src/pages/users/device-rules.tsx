import { Checkbox, NativeSelect, Text, TextInput } from '@mantine/core'
import { type ReactNode, useState } from 'react'
import type { Input } from '../../api/http.ts'
import { useVerb } from '../../api/queries.ts'
import { ChangeForm } from '../../parts/change-form.tsx'
import { DataTable } from '../../parts/data-table.tsx'
import { ChangeButton } from '../../parts/dialog.tsx'
import { VerbPanel } from '../../parts/panel.tsx'
import { SearchForm } from '../../parts/search-form.tsx'
import { useFields } from '../../parts/use-fields.ts'
import { t } from '../../text/language.ts'

interface DeviceRule {
  /** `all`, `anonymous`, or `user` with a space and the name. */
  readonly clients: string
  readonly access: string
  readonly filter: string
}

/** A fleet can have a rule for each device, so the broker searches them. */
export function DeviceRules(): ReactNode {
  const { values, text } = useFields({ contains: '' })
  const [asked, setAsked] = useState<Input>({})
  const query = useVerb<DeviceRule>('device rules', asked)
  const add = query.isSuccess && (
    <ChangeButton look="row" label={t('Add rule')}>
      <RuleForm />
    </ChangeButton>
  )
  return (
    <>
      <SearchForm action={t('Search')} onSubmit={() => setAsked({ contains: values.contains.trim() })}>
        <TextInput label={t('User')} {...text('contains')} />
      </SearchForm>
      <VerbPanel title={t('Rules for devices')} query={query} actions={add}>
        {(rows) => (
          <DataTable
            label={t('Rules for devices')}
            empty={t('No rules were found.')}
            rows={rows}
            keyOf={(rule) => JSON.stringify(rule)}
            columns={[
              { title: t('Clients'), key: 'clients', kind: 'long' },
              { title: t('Operations'), key: 'access' },
              { title: t('MQTT topic'), key: 'filter', kind: 'long' },
              { title: t('Actions'), kind: 'actions', cell: removeButtonOf },
            ]}
          />
        )}
      </VerbPanel>
    </>
  )
}

function removeButtonOf({ access, clients, filter }: DeviceRule): ReactNode {
  const owner = clients.startsWith('user ')
    ? { username: clients.slice('user '.length) }
    : { [clients]: true }
  return (
    <ChangeButton look="row" label={t('Remove')}>
      <ChangeForm verb="device delete-rule" input={{ access, filter, ...owner }} action={t('Remove')}>
        <Text size="sm">{`${clients}: ${access} ${filter}`}</Text>
      </ChangeForm>
    </ChangeButton>
  )
}

function RuleForm(): ReactNode {
  const { values, text, flag } = useFields({
    username: '',
    access: 'readwrite',
    filter: '',
    all: 'false',
    enforce: 'false',
  })
  const { access, filter } = values
  const owner = values.all === 'true' ? { all: true } : { username: values.username.trim() }
  return (
    <ChangeForm
      verb="device add-rule"
      input={{ access, filter, ...owner, enforce: values.enforce === 'true' }}
      action={t('Save')}
    >
      <TextInput data-autofocus label={t('User')} disabled={values.all === 'true'} {...text('username')} />
      <Checkbox label={t('For all clients. %u is the user name, and %c the client id.')} {...flag('all')} />
      <NativeSelect
        label={t('Operations')}
        data={['read', 'write', 'readwrite', 'deny']}
        {...text('access')}
      />
      <TextInput label={t('MQTT topic')} placeholder="home/+/state" required {...text('filter')} />
      <Checkbox
        label={t('If this is the first rule, refuse everything that no rule allows.')}
        {...flag('enforce')}
      />
    </ChangeForm>
  )
}
