import type { ReactNode } from 'react'
import { ChangeForm } from '../../parts/change-form.tsx'
import { ChangeButton } from '../../parts/dialog.tsx'
import { Notice } from '../../parts/notice.tsx'
import { t } from '../../text/language.ts'

export function CloseButton({ address }: { readonly address: string }): ReactNode {
  return (
    <ChangeButton
      look="row"
      label={t('Disconnect')}
      title={t('Close the connection from {address}', { address })}
    >
      <ChangeForm
        verb="client close"
        input={{ address }}
        action={t('Disconnect')}
        preview={({ result }) => <Notice tone="warning">{result?.text}</Notice>}
      />
    </ChangeButton>
  )
}
