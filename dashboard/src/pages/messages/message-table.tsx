import type { ReactNode } from 'react'
import type { MessagePlace, MessageRow } from '../../api/rows.ts'
import type { Column } from '../../parts/columns.ts'
import { DataTable } from '../../parts/data-table.tsx'
import { Link } from '../../parts/links.tsx'
import { timeText } from '../../text/format.ts'
import { t } from '../../text/language.ts'
import type { Decoded } from './decoded-fields.tsx'

/** Lists show the start of texts that producers choose. The page of a message has all. */
const EXCERPT_LENGTH = 100

export function MessageTable({
  rows,
  empty,
}: {
  readonly rows: readonly MessageRow[]
  readonly empty: string
}): ReactNode {
  return (
    <DataTable
      label={t('Messages')}
      empty={empty}
      rows={rows}
      keyOf={placeText}
      columns={[
        storedColumn(),
        {
          title: t('Queue and offset'),
          cell: (row) => <span style={{ whiteSpace: 'nowrap' }}>{placeText(row)}</span>,
        },
        { title: t('Tag'), kind: 'long', cell: ({ tag }) => excerptOf(tag) },
        { title: t('Keys'), kind: 'long', cell: ({ keys }) => excerptOf(keys) },
        bodyColumn(),
      ]}
    />
  )
}

/** The time of a message, as the link to its page. */
export function storedColumn<Row extends MessageRow>(): Column<Row> {
  return {
    title: t('Stored'),
    kind: 'time',
    cell: ({ topic, broker, queue, offset, storedMs }) => (
      <Link page="message" params={{ topic, broker, queue, offset }}>
        {timeText(storedMs, 'milliseconds')}
      </Link>
    ),
  }
}

export function bodyColumn<Row extends MessageRow & { readonly decodedBody?: Decoded }>(): Column<Row> {
  return {
    title: t('Body'),
    kind: 'code',
    cell: ({ body, bodyBase64, decodedBody }) => {
      if (decodedBody?.format) return excerptOf(JSON.stringify(decodedBody.value))
      return bodyBase64 ? <i>{t('Binary data')}</i> : excerptOf(body)
    },
  }
}

/** As the command line prints it. */
export function placeText({ broker, queue, offset }: MessagePlace): string {
  return `${broker}/${queue}@${offset}`
}

export function excerptOf(text: string): string {
  // the cut must not divide a surrogate pair
  return text.length > EXCERPT_LENGTH
    ? `${text.slice(0, EXCERPT_LENGTH).replace(/[\ud800-\udbff]$/, '')}…`
    : text
}
