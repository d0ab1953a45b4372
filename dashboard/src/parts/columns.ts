import type { ReactNode } from 'react'
import { asStored } from '../api/displayed.ts'
import { constantText } from '../text/constants.ts'
import { bytesText, flagText, isKnown, numberText, secondsText, timeText, UNKNOWN } from '../text/format.ts'

/** A column of a `DataTable`. */
export interface Column<Row> {
  readonly title: string
  /** The field that it shows and is sorted by. */
  readonly key?: keyof Row
  /** `long` and `code` may break anywhere. A `constant` of the server is spelled out. Default: `text`. */
  readonly kind?: 'text' | 'long' | 'code' | 'constant' | 'number' | 'seconds' | 'bytes' | 'time' | 'actions'
  /** Default: the field, in the format of its kind. */
  readonly cell?: (row: Row) => ReactNode
}

export interface Order<Row> {
  readonly key: keyof Row
  readonly direction: 'ascending' | 'descending'
}

const WHOLE_LENGTH_MAX = 23

/** Sorts `topic-2` before `topic-10`. */
const NAMES = new Intl.Collator('en', { numeric: true })

const formats: Readonly<Record<string, (value: number) => string>> = {
  number: numberText,
  seconds: secondsText,
  bytes: bytesText,
  time: timeText,
}

export function cellOf<Row>(row: Row, { key, kind = 'text', cell }: Column<Row>): ReactNode {
  const value = cell ? cell(row) : key && row[key]
  if (!isKnown(value) || value === '') return kind === 'actions' ? null : UNKNOWN
  if (typeof value === 'number') return (formats[kind] ?? String)(value)
  if (typeof value === 'boolean') return flagText(value)
  if (kind === 'constant') return constantText(String(value))
  return cell ? (value as ReactNode) : String(value)
}

/** Rows with an unknown value come last in both directions. */
export function sorted<Row>(rows: readonly Row[], order: Order<Row> | undefined): readonly Row[] {
  if (!order) return rows
  const sign = order.direction === 'ascending' ? 1 : -1
  return rows.toSorted(({ [order.key]: one }, { [order.key]: other }) => {
    if (!isKnown(one) || !isKnown(other)) return Number(isKnown(other)) - Number(isKnown(one))
    return sign * (typeof one === 'string' ? NAMES.compare(one, String(other)) : Number(one) - Number(other))
  })
}

/** The rows in whose fields or spelled constants all words of a text occur. */
export function filtered<Row>(
  rows: readonly Row[],
  keys: readonly (keyof Row)[],
  text: string,
  columns: readonly Column<Row>[],
): readonly Row[] {
  const words = text.toLowerCase().split(/\s+/).filter(Boolean)
  if (words.length === 0) return rows
  const constants = columns.filter(({ kind }) => kind === 'constant')
  return rows.filter((row) => {
    const all = keys
      .map((key) => `${row[key] ?? ''}\n${asStored(row)[key] ?? ''}`)
      .concat(constants.map((column) => String(cellOf(row, column))))
      .join('\n')
      .toLowerCase()
    return words.every((word) => all.includes(word))
  })
}

/** Whether a text must be able to break anywhere, so that it does not push other columns out of view. */
export function isLong(cell: ReactNode): boolean {
  return typeof cell === 'string' && cell.length > WHOLE_LENGTH_MAX
}
