import type { ReactNode } from 'react'
import { ChangeForm } from '../../parts/change-form.tsx'
import { ChangeButton } from '../../parts/dialog.tsx'
import { Notice } from '../../parts/notice.tsx'
import { numberText } from '../../text/format.ts'
import { t } from '../../text/language.ts'
import { Origins, type SelectionProps } from './redrive-form.tsx'
import { inputOf } from './source.ts'

export function DeleteLettersButton({ label = t('Delete'), selection, source }: SelectionProps): ReactNode {
  return (
    <ChangeButton look="row" label={label} title={t('Delete dead letters of {name}', { name: source.name })}>
      <ChangeForm<never, { readonly messages: number; readonly origins?: string }>
        verb="dlq delete"
        input={{ ...selection, ...inputOf(source) }}
        action={t('Delete')}
        confirm={source.name}
        preview={({ result }) => (
          <Notice tone="warning">
            {t('This cannot be undone. Messages that are lost: {count}.', {
              count: numberText(result?.record?.messages),
            })}
            <Origins text={result?.record?.origins} />
          </Notice>
        )}
        result={({ result }) => (
          <Notice tone="good">
            {t('Deleted: {count}.', { count: numberText(result?.record?.messages) })}
          </Notice>
        )}
      />
    </ChangeButton>
  )
}
