import {
  Group,
  Pagination,
  Stack,
  Table,
  Text,
  TextInput,
  UnstyledButton,
  VisuallyHidden,
} from '@mantine/core'
import { Search } from 'lucide-react'
import { type ReactNode, useMemo, useState } from 'react'
import { useKept } from '../shell/use-kept.ts'
import { numberText } from '../text/format.ts'
import { t } from '../text/language.ts'
import { type Column, cellOf, filtered, isLong, type Order, sorted } from './columns.ts'

const UNBROKEN_LENGTH_MAX = 12

interface DataTableProps<Row> {
  /** Name for screen readers. */
  readonly label: string
  readonly rows: readonly Row[]
  readonly columns: readonly Column<Row>[]
  /** Sentence for a table without rows. */
  readonly empty: string
  /** Adds a filter that searches these fields. */
  readonly searched?: readonly (keyof Row)[]
  /** Default: that of the rows. */
  readonly order?: Order<Row>
  readonly pageSize?: number
  /** Identifies rows with buttons, which must stay with their row when the rows change. */
  readonly keyOf?: (row: Row) => string
  /** Whether the rows are one page of a longer list, so that sorting them would mislead. */
  readonly isPart?: boolean
  /** Shown beside the filter. */
  readonly tools?: ReactNode
}

/** A table that sorts, filters and pages in the browser. Only the rows of one page are rendered. */
export function DataTable<Row>(props: DataTableProps<Row>): ReactNode {
  const { label, rows, columns, empty, searched, pageSize = 50, keyOf, isPart, tools } = props
  const [order, setOrder] = useState(props.order)
  const [filter, setFilter] = useKept(`filter of ${label}`, '')
  const [wantedPage, setPage] = useState(1)
  const ordered = useMemo(() => sorted(rows, order), [rows, order])
  const found = searched ? filtered(ordered, searched, filter, columns) : ordered
  const pageCount = Math.ceil(found.length / pageSize)
  const page = Math.max(Math.min(wantedPage, pageCount), 1)
  const shown = found.slice((page - 1) * pageSize, page * pageSize)
  const fromStart =
    <Value,>(set: (value: Value) => void) =>
    (value: Value): void => {
      set(value)
      setPage(1)
    }
  return (
    <Stack gap="xs">
      {searched && (
        <Group>
          <Filter value={filter} onChange={fromStart(setFilter)} />
          <Text size="sm" c="dimmed" role={filter === '' ? undefined : 'status'}>
            {t('{count} of {total}', { count: numberText(found.length), total: numberText(rows.length) })}
          </Text>
          {tools}
        </Group>
      )}
      {shown.length === 0 ? (
        <Text size="sm" c="dimmed" py="xs">
          {rows.length === 0 ? empty : t('Nothing matches.')}
        </Text>
      ) : (
        // biome-ignore lint/a11y/noNoninteractiveTabindex: a keyboard must be able to scroll a wide table
        <div className="scroller" tabIndex={0}>
          <Table className="data" aria-label={label} highlightOnHover verticalSpacing={6}>
            <Headings
              columns={isPart ? columns.map(({ key: _, ...unsorted }) => unsorted) : columns}
              order={order}
              onOrder={fromStart(setOrder)}
            />
            <Table.Tbody>
              {shown.map((row, index) => (
                <Cells key={keyOf?.(row) ?? index} row={row} columns={columns} />
              ))}
            </Table.Tbody>
          </Table>
        </div>
      )}
      {pageCount > 1 && <Pages count={pageCount} page={page} onChange={setPage} />}
    </Stack>
  )
}

function Filter({
  value,
  onChange,
}: {
  readonly value: string
  readonly onChange: (text: string) => void
}): ReactNode {
  return (
    <TextInput
      type="search"
      aria-label={t('Filter')}
      placeholder={t('Filter')}
      leftSection={<Search size={15} />}
      value={value}
      onChange={({ target }) => onChange(target.value)}
    />
  )
}

interface HeadingsProps<Row> {
  readonly columns: readonly Column<Row>[]
  readonly order: Order<Row> | undefined
  readonly onOrder: (order: Order<Row>) => void
}

function Headings<Row>({ columns, order, onOrder }: HeadingsProps<Row>): ReactNode {
  const heading = ({ title, key, kind = 'text' }: Column<Row>): ReactNode => {
    const direction = key !== undefined && order?.key === key ? order.direction : undefined
    const first = ['number', 'seconds', 'bytes', 'time'].includes(kind) ? 'descending' : 'ascending'
    const reverse = direction === 'ascending' ? 'descending' : 'ascending'
    return (
      <Table.Th key={title} scope="col" data-kind={kind} aria-sort={direction}>
        {key !== undefined && (
          <UnstyledButton onClick={() => onOrder({ key, direction: direction ? reverse : first })}>
            {title}
            {direction && <span aria-hidden>{direction === 'ascending' ? '\u00a0↑' : '\u00a0↓'}</span>}
          </UnstyledButton>
        )}
        {key === undefined && (kind === 'actions' ? <VisuallyHidden>{title}</VisuallyHidden> : title)}
      </Table.Th>
    )
  }
  return (
    <Table.Thead>
      <Table.Tr>{columns.map(heading)}</Table.Tr>
    </Table.Thead>
  )
}

function Cells<Row>({
  row,
  columns,
}: {
  readonly row: Row
  readonly columns: readonly Column<Row>[]
}): ReactNode {
  return (
    <Table.Tr>
      {columns.map((column) => {
        const cell = cellOf(row, column)
        // browsers would break `broker-a` at its hyphen
        const isShort = typeof cell === 'string' && cell.length <= UNBROKEN_LENGTH_MAX
        return (
          <Table.Td
            key={column.title}
            data-kind={column.kind ?? 'text'}
            data-title={column.title}
            data-short={isShort || undefined}
            data-long={isLong(cell) || undefined}
          >
            {cell}
          </Table.Td>
        )
      })}
    </Table.Tr>
  )
}

export function Pages({
  count,
  page,
  onChange,
}: {
  readonly count: number
  readonly page: number
  readonly onChange: (page: number) => void
}): ReactNode {
  return (
    <Pagination
      size="sm"
      total={count}
      value={page}
      onChange={onChange}
      getItemProps={(number) => ({ 'aria-label': t('Page {number}', { number: String(number) }) })}
      getControlProps={(control) => ({
        'aria-label': control === 'next' ? t('Next page') : t('Previous page'),
      })}
    />
  )
}
