import { Button, SegmentedControl, Text } from '@mantine/core'
import { Download } from 'lucide-react'
import { type ReactNode, useMemo, useState } from 'react'
import type { MessageRow } from '../../api/rows.ts'
import { Panel } from '../../parts/panel.tsx'
import { t } from '../../text/language.ts'
import { hexDump, indentedJson } from './body-views.ts'

/** Browsers take seconds to lay out megabytes. */
const SHOWN_MAX = 64 * 1024

type Content = Pick<MessageRow, 'body' | 'bodyBase64' | 'isBodyNull'>

/** The body as text, JSON or hex. `name` is that of its download. */
export function MessageBody({
  message,
  name,
}: {
  readonly message: Content
  readonly name: string
}): ReactNode {
  const { body, bodyBase64 } = message
  const bytes = useMemo(() => bytesOf(message), [message])
  const json = useMemo(() => indentedJson(body), [body])
  const likely = json === undefined ? 'text' : 'json'
  const [view, setView] = useState(bodyBase64 ? 'hex' : likely)
  if (message.isBodyNull)
    return (
      <Panel title={t('Body')}>
        <Text size="sm">
          {t('The value is null: a tombstone. In a compacted topic, it deletes its key.')}
        </Text>
      </Panel>
    )
  const text = view === 'json' && json !== undefined ? json : body
  const views = [
    { value: 'text', label: t('Text') },
    { value: 'json', label: 'JSON', disabled: json === undefined },
    { value: 'hex', label: t('Hex') },
  ]
  const actions = (
    <>
      <SegmentedControl size="xs" aria-label={t('Format')} data={views} value={view} onChange={setView} />
      <Button
        variant="default"
        size="compact-sm"
        leftSection={<Download size={14} />}
        onClick={() => save(bytes, `${name}.bin`)}
      >
        {t('Download')}
      </Button>
    </>
  )
  return (
    <Panel title={t('Body')} actions={actions}>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: a keyboard must be able to scroll it */}
      <pre className="code body" data-view={view} tabIndex={0}>
        {view === 'hex' ? hexDump(bytes.subarray(0, SHOWN_MAX)) : text.slice(0, SHOWN_MAX)}
      </pre>
      {(view === 'hex' ? bytes : text).length > SHOWN_MAX && (
        <Text size="sm">{t('This is the start of the body. Download it to see all.')}</Text>
      )}
    </Panel>
  )
}

function bytesOf({ body, bodyBase64 }: Content): Uint8Array<ArrayBuffer> {
  if (!bodyBase64) return new TextEncoder().encode(body)
  return Uint8Array.from(atob(bodyBase64), (letter) => letter.charCodeAt(0))
}

function save(bytes: Uint8Array<ArrayBuffer>, name: string): void {
  const link = document.createElement('a')
  link.href = URL.createObjectURL(new Blob([bytes], { type: 'application/octet-stream' }))
  link.download = name
  link.click()
  URL.revokeObjectURL(link.href)
}
