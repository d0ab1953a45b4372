import { SimpleGrid, Textarea, TextInput } from '@mantine/core'
import type { ReactNode } from 'react'
import type { Maybe } from '../../api/rows.ts'
import { ChangeForm } from '../../parts/change-form.tsx'
import { ChangeButton } from '../../parts/dialog.tsx'
import { Link } from '../../parts/links.tsx'
import { NameInput } from '../../parts/name-input.tsx'
import { Notice } from '../../parts/notice.tsx'
import { TimeInput } from '../../parts/time-input.tsx'
import { useFields } from '../../parts/use-fields.ts'
import { constantText } from '../../text/constants.ts'
import { t } from '../../text/language.ts'

interface Sent {
  readonly status: string
  readonly id: string
  readonly broker: string
  readonly queue: number
  readonly offset: Maybe<number>
}

export function SendButton({ topic }: { readonly topic: string }): ReactNode {
  return (
    <ChangeButton label={t('Send a message')}>
      <SendForm topic={topic} />
    </ChangeButton>
  )
}

function SendForm({ topic }: { readonly topic: string }): ReactNode {
  const { values, text, choice } = useFields({
    topic,
    body: '',
    tag: '',
    keys: '',
    keyHex: '',
    queue: '',
    property: '',
    deliverAt: '',
    messageGroup: '',
  })
  return (
    <ChangeForm<never, Sent>
      verb="message send"
      input={values}
      action={t('Send')}
      result={({ result }) =>
        result?.record && (
          <Receipt sent={result.record} topic={values.topic} isDelayed={values.deliverAt !== ''} />
        )
      }
    >
      <NameInput kind="topic" {...choice('topic')} />
      <Textarea data-autofocus label={t('Body')} required rows={6} resize="vertical" {...text('body')} />
      <SimpleGrid cols={{ base: 1, xs: 2 }}>
        <TextInput label={t('Tag')} {...text('tag')} />
        <TextInput label={t('Keys')} placeholder="order-1 customer-7" {...text('keys')} />
        <TextInput label={t('Binary key')} placeholder="0x0000002a" {...text('keyHex')} />
        <TextInput
          label={t('Queue (partition)')}
          type="number"
          min={0}
          placeholder={t('Automatic')}
          {...text('queue')}
        />
        <TimeInput label={t('Deliver at')} {...choice('deliverAt')} />
        <TextInput label={t('Message group (FIFO)')} {...text('messageGroup')} />
      </SimpleGrid>
      <TextInput label={t('Properties')} placeholder="region=eu,total=120" {...text('property')} />
    </ChangeForm>
  )
}

function Receipt({
  sent,
  topic,
  isDelayed,
}: {
  readonly sent: Sent
  readonly topic: string
  readonly isDelayed: boolean
}): ReactNode {
  const { broker, id, offset, queue, status } = sent
  return (
    <Notice tone={status === 'SEND_OK' ? 'good' : 'warning'}>
      {t('The broker has responded with {status}. Message id:', { status: constantText(status) })}{' '}
      {/* a delayed message is not in its queue yet */}
      {isDelayed ? (
        id
      ) : (
        <Link page="message" params={{ topic, broker, queue, offset: offset ?? undefined }}>
          {id}
        </Link>
      )}
    </Notice>
  )
}
