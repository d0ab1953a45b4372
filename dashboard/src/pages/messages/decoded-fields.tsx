import { Text } from '@mantine/core'
import type { ReactNode } from 'react'
import { Notice } from '../../parts/notice.tsx'
import { t } from '../../text/language.ts'

/** A body or key as the operator's schemas read it. It has either `error` or the other fields. */
export interface Decoded {
  readonly format?: 'avro' | 'protobuf'
  readonly type?: string
  readonly schemaId?: number
  readonly value?: unknown
  readonly error?: string
}

/** Undefined if there are no fields. */
export function fieldsText(decoded: Decoded | undefined): string | undefined {
  return decoded?.format && JSON.stringify(decoded.value, undefined, 2)
}

/** The schema that was used, or the reason why there are no fields. */
export function SchemaLine({ decoded }: { readonly decoded: Decoded }): ReactNode {
  const { error, format, schemaId, type } = decoded
  if (error !== undefined)
    return <Notice tone="warning">{t('Not decoded: {reason}', { reason: error })}</Notice>
  const parts = [
    format === 'avro' ? 'Avro' : 'Protobuf',
    type,
    schemaId && t('Schema {id}', { id: String(schemaId) }),
  ]
  return (
    <Text size="sm" style={{ overflowWrap: 'anywhere' }}>
      {parts.filter(Boolean).join(' · ')}
    </Text>
  )
}
