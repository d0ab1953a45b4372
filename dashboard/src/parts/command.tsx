import { ActionIcon, Group } from '@mantine/core'
import { useClipboard } from '@mantine/hooks'
import { Check, Copy } from 'lucide-react'
import type { ReactNode } from 'react'
import { t } from '../text/language.ts'

/** A command line or an address that can be copied. */
export function Command({ text }: { readonly text: string }): ReactNode {
  const { copy, copied } = useClipboard()
  return (
    <Group gap={4} wrap="nowrap" c="dimmed">
      <code className="code">{text}</code>
      {/* browsers have no clipboard for plain HTTP beyond loopback */}
      {isSecureContext && (
        <ActionIcon
          variant="subtle"
          color="gray"
          size={24}
          aria-label={copied ? t('Copied') : t('Copy')}
          onClick={() => copy(text)}
        >
          {copied ? <Check size={13} /> : <Copy size={13} />}
        </ActionIcon>
      )}
    </Group>
  )
}
