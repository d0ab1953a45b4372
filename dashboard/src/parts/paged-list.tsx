import { Stack, Text } from '@mantine/core'
import { type ReactNode, useState } from 'react'
import type { Input } from '../api/http.ts'
import { useVerb } from '../api/queries.ts'
import { numberText } from '../text/format.ts'
import { t } from '../text/language.ts'
import type { Column } from './columns.ts'
import { DataTable, Pages } from './data-table.tsx'
import { VerbPanel } from './panel.tsx'

const PAGE_SIZE = 50

interface PagedListProps<Row> {
  readonly title: string
  readonly verb: string
  readonly input: Input
  readonly empty: string
  readonly columns: readonly Column<Row>[]
  readonly keyOf: (row: Row) => string
  readonly actions?: ReactNode
  /** See `useVerb`. */
  readonly refreshMs?: false
}

/** A list of which the broker sends one page at a time, because it can have a million rows. */
export function PagedList<Row>(props: PagedListProps<Row>): ReactNode {
  return <Paged key={JSON.stringify(props.input)} {...props} />
}

function Paged<Row>({
  title,
  verb,
  input,
  empty,
  columns,
  keyOf,
  actions,
  ...options
}: PagedListProps<Row>): ReactNode {
  const [page, setPage] = useState(1)
  const range = { max: PAGE_SIZE, skip: (page - 1) * PAGE_SIZE || undefined }
  const query = useVerb<Row, { total: number }>(verb, { ...input, ...range }, options)
  const total = query.data?.record?.total ?? 0
  const pageCount = Math.max(Math.ceil(total / PAGE_SIZE), 1)
  if (query.data && !query.isFetching && page > pageCount) setPage(pageCount)
  return (
    <VerbPanel title={title} query={query} actions={actions}>
      {(rows) => (
        <Stack gap="xs">
          <DataTable label={title} {...{ rows, columns, empty, keyOf }} isPart={pageCount > 1} />
          {rows.length < total && (
            <Text size="sm" c="dimmed">
              {t('{count} of {total}', { count: numberText(rows.length), total: numberText(total) })}
            </Text>
          )}
          {pageCount > 1 && <Pages count={pageCount} page={page} onChange={setPage} />}
        </Stack>
      )}
    </VerbPanel>
  )
}
