import { NativeSelect, SimpleGrid, Text, TextInput } from '@mantine/core'
import type { ReactNode } from 'react'
import { ChangeForm } from '../../parts/change-form.tsx'
import { useFields } from '../../parts/use-fields.ts'
import { t } from '../../text/language.ts'
import type { Item } from './item.tsx'

export function MoveForm({ name, vhost }: Item): ReactNode {
  const { values, text } = useFields({ kind: 'toQueue', target: '', toVhost: '', rate: '', max: '' })
  const { kind, target, toVhost, ...pace } = values
  const kinds = [
    { value: 'toQueue', label: t('Queue') },
    { value: 'toExchange', label: t('Exchange') },
    { value: 'topic', label: t('Topic') },
  ]
  const limit = { placeholder: t('No limit'), type: 'number', min: 1 }
  return (
    <ChangeForm
      verb="queue move"
      input={{ queue: name, vhost, [kind]: target, toVhost: kind === 'topic' ? '' : toVhost, ...pace }}
      action={t('Move the messages')}
      confirm={name}
    >
      <Text size="sm">
        {t('The oldest ready messages are moved first. A message that the target refuses stays.')}
      </Text>
      <SimpleGrid cols={{ base: 1, xs: 2 }}>
        <NativeSelect data-autofocus label={t('Send them to')} data={kinds} {...text('kind')} />
        <TextInput required label={t('Name')} {...text('target')} />
        <TextInput label={t('Messages per second')} {...limit} {...text('rate')} />
        <TextInput label={t('At most')} {...limit} {...text('max')} />
        {kind !== 'topic' && <TextInput label={t('Virtual host')} placeholder={vhost} {...text('toVhost')} />}
      </SimpleGrid>
    </ChangeForm>
  )
}
