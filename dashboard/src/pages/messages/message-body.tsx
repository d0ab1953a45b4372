import { Button, SegmentedControl, Stack, Text } from '@mantine/core'
import { Download } from 'lucide-react'
import { type ReactNode, useMemo, useState } from 'react'
import type { MessageRow } from '../../api/rows.ts'
import { Panel } from '../../parts/panel.tsx'
import { t } from '../../text/language.ts'
import { hexDump, indentedJson } from './body-views.ts'
import { type Decoded, fieldsText, SchemaLine } from './decoded-fields.tsx'

/** Browsers take seconds to lay out megabytes. */
const SHOWN_MAX = 64 * 1024

type Content = Pick<MessageRow, 'body' | 'bodyBase64' | 'isBodyNull'> & {
  readonly decodedBody?: Decoded
  readonly decodedKey?: Decoded
}

interface Props {
  readonly message: Content
  /** Of its download. */
  readonly name: string
}

/** The body as fields, text, JSON or hex, and the fields of a key that has a schema. */
export function MessageBody(props: Props): ReactNode {
  const { decodedKey } = props.message
  if (!decodedKey) return <Body {...props} />
  const fields = fieldsText(decodedKey)
  return (
    <Stack>
      <Panel title={t('Key')}>
        <SchemaLine decoded={decodedKey} />
        {fields !== undefined && <Code view="key" text={fields.slice(0, SHOWN_MAX)} />}
      </Panel>
      <Body {...props} />
    </Stack>
  )
}

function Code({ text, view }: { readonly text: string; readonly view: string }): ReactNode {
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: a keyboard must be able to scroll it
    <pre className="code body" data-view={view} tabIndex={0}>
      {text}
    </pre>
  )
}

function Body({ message, name }: Props): ReactNode {
  const { body, bodyBase64, decodedBody } = message
  const fields = useMemo(() => fieldsText(decodedBody), [decodedBody])
  const bytes = useMemo(() => bytesOf(message), [message])
  const json = useMemo(() => indentedJson(body), [body])
  const likely = json === undefined ? 'text' : 'json'
  const raw = bodyBase64 ? 'hex' : likely
  const [view, setView] = useState(fields === undefined ? raw : 'fields')
  if (message.isBodyNull)
    return (
      <Panel title={t('Body')}>
        <Text size="sm">
          {t('The value is null: a tombstone. In a compacted topic, it deletes its key.')}
        </Text>
      </Panel>
    )
  const text = (view === 'fields' && fields) || (view === 'json' && json) || body
  const views = [
    ...(fields === undefined ? [] : [{ value: 'fields', label: t('Fields') }]),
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
      {decodedBody && <SchemaLine decoded={decodedBody} />}
      <Code
        view={view}
        text={view === 'hex' ? hexDump(bytes.subarray(0, SHOWN_MAX)) : text.slice(0, SHOWN_MAX)}
      />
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
