import { NativeSelect, Text, Textarea, TextInput } from '@mantine/core'
import type { ReactNode } from 'react'
import { ChangeForm } from '../../parts/change-form.tsx'
import { ChangeButton } from '../../parts/dialog.tsx'
import { Link } from '../../parts/links.tsx'
import { useFields } from '../../parts/use-fields.ts'
import { go } from '../../shell/route.ts'
import { t } from '../../text/language.ts'

/** A queue or an exchange. Its kind is the noun of its verbs, their first option, and its page. */
export interface Item {
  readonly kind: 'queue' | 'exchange'
  readonly vhost: string
  readonly name: string
}

const TYPES = {
  queue: ['', 'classic', 'quorum', 'stream'],
  exchange: ['direct', 'fanout', 'topic', 'headers', 'x-consistent-hash', 'x-delayed-message'],
} as const

const EXAMPLES = { queue: 'x-message-ttl=60000,x-max-length=1000', exchange: 'alternate-exchange=unrouted' }

export function ItemLink({ kind, name, vhost }: Item): ReactNode {
  return (
    <Link page={kind} params={{ name, vhost }}>
      {name}
    </Link>
  )
}

export function CreateForm({ kind, vhost }: Omit<Item, 'name'>): ReactNode {
  const { values, text } = useFields({ name: '', type: TYPES[kind][0], arguments: '' })
  const { name, ...settings } = values
  const types = TYPES[kind].map((value) => ({ value, label: value || t('Automatic') }))
  return (
    <ChangeForm verb={`${kind} create`} input={{ [kind]: name, vhost, ...settings }} action={t('Create')}>
      <TextInput data-autofocus required label={t('Name')} {...text('name')} />
      <NativeSelect label={t('Type')} data={types} {...text('type')} />
      <TextInput label={t('Arguments')} placeholder={EXAMPLES[kind]} {...text('arguments')} />
    </ChangeForm>
  )
}

export function SendForm({ kind, name, vhost }: Item): ReactNode {
  const { values, text } = useFields({ body: '', routingKey: '', headers: '', contentType: '' })
  return (
    <ChangeForm verb={`${kind} send`} input={{ [kind]: name, vhost, ...values }} action={t('Send')}>
      <Textarea data-autofocus label={t('Body')} required rows={6} resize="vertical" {...text('body')} />
      {kind === 'exchange' && <TextInput label={t('Routing key')} {...text('routingKey')} />}
      <TextInput label={t('Headers')} placeholder="region=eu,total=120" {...text('headers')} />
      <TextInput label={t('Content type')} placeholder="application/json" {...text('contentType')} />
    </ChangeForm>
  )
}

export function DeleteButton({ kind, name, vhost, effect }: Item & { readonly effect: string }): ReactNode {
  return (
    <ChangeButton label={t('Delete')}>
      <ChangeForm
        verb={`${kind} delete`}
        input={{ [kind]: name, vhost }}
        action={t('Delete')}
        confirm={name}
        onDone={() => go(`${kind}s`, { vhost })}
      >
        <Text size="sm">{effect}</Text>
      </ChangeForm>
    </ChangeButton>
  )
}
