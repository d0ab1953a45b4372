import { Checkbox, NativeSelect, SimpleGrid, Text, TextInput } from '@mantine/core'
import type { ReactNode } from 'react'
import type { Input } from '../../api/http.ts'
import { ChangeForm } from '../../parts/change-form.tsx'
import { ChangeButton } from '../../parts/dialog.tsx'
import { Notice } from '../../parts/notice.tsx'
import { useFields } from '../../parts/use-fields.ts'
import { numberText } from '../../text/format.ts'
import { t } from '../../text/language.ts'
import { inputOf, type Source } from './source.ts'

interface Counts {
  readonly matched: number
  readonly wouldSend?: number
  readonly redriven: number
  readonly skipped: number
  readonly failed: number
  readonly origins?: string
}

export interface SelectionProps {
  readonly source: Source
  /** Options that select dead letters. Default: all. */
  readonly selection?: Input
  readonly label?: string
}

export function RedriveButton({ label = t('Redrive'), ...props }: SelectionProps): ReactNode {
  return (
    <ChangeButton
      look="row"
      label={label}
      title={t('Redrive dead letters of {group}', { group: props.source.name })}
    >
      <RedriveForm {...props} />
    </ChangeButton>
  )
}

export function Origins({ text }: { readonly text: string | undefined }): ReactNode {
  return text && <div>{t('They died in: {queues}', { queues: text })}</div>
}

function RedriveForm({ selection, source }: SelectionProps): ReactNode {
  const isGroup = source.vhost === undefined
  const { values, text, flag } = useFields({ target: 'retry', rate: '100', max: '', again: 'false' })
  const targets = [
    { value: 'retry', label: t('Only to this group') },
    { value: 'origin', label: t('To the original topic, and so to all its groups') },
  ]
  return (
    <ChangeForm<never, Counts>
      verb="dlq redrive"
      input={{ ...selection, ...values, ...inputOf(source), again: values.again === 'true' || undefined }}
      action={t('Redrive')}
      previewLabel={t('Dry run')}
      preview={({ result }) => (
        <Notice tone="warning">
          {t(
            'Nothing is changed yet. Dead letters to send: {count}. Skipped, as they were redriven before: {skipped}.',
            {
              count: numberText(result?.record?.wouldSend),
              skipped: numberText(result?.record?.skipped),
            },
          )}
          <Origins text={result?.record?.origins} />
        </Notice>
      )}
      result={({ result }) => (
        <Notice tone={result?.record?.failed === 0 ? 'good' : 'warning'}>
          {t('Redriven: {count}. Skipped: {skipped}. Failed: {failed}.', {
            count: numberText(result?.record?.redriven),
            skipped: numberText(result?.record?.skipped),
            failed: numberText(result?.record?.failed),
          })}
        </Notice>
      )}
    >
      {isGroup ? (
        <NativeSelect data-autofocus label={t('Send them')} data={targets} {...text('target')} />
      ) : (
        <Text size="sm">{t('Each dead letter returns to the queue where it died.')}</Text>
      )}
      <SimpleGrid cols={{ base: 1, xs: 2 }}>
        <TextInput
          label={t('Messages per second')}
          placeholder={t('No limit')}
          type="number"
          min={1}
          {...text('rate')}
        />
        <TextInput label={t('At most')} placeholder={t('No limit')} type="number" min={1} {...text('max')} />
      </SimpleGrid>
      {isGroup && <Checkbox label={t('Also those that were redriven before')} {...flag('again')} />}
    </ChangeForm>
  )
}
