import { NativeSelect, TextInput } from '@mantine/core'
import type { ReactNode } from 'react'
import { ChangeForm } from '../../parts/change-form.tsx'
import { useBrokerGroups } from '../../parts/use-broker-groups.ts'
import { useFields } from '../../parts/use-fields.ts'
import { t } from '../../text/language.ts'
import { useHosts } from './host-search.tsx'

/** Creates a virtual host. */
export function HostForm(): ReactNode {
  const { values, text } = useFields({ vhost: '', broker: '' })
  const groups = useBrokerGroups().flatMap(({ broker, state }) => (state === 'active' ? broker : []))
  // the verb would move it
  const isTaken = useHosts().all.includes(values.vhost)
  return (
    <ChangeForm
      verb="vhost create"
      input={values}
      action={t('Create')}
      obstacle={isTaken ? t('This virtual host exists.') : undefined}
    >
      <TextInput data-autofocus label={t('Name')} required {...text('vhost')} />
      {groups.length > 0 && (
        <NativeSelect
          label={t('Broker group')}
          data={[{ value: '', label: t('Automatic') }, ...groups]}
          {...text('broker')}
        />
      )}
    </ChangeForm>
  )
}
