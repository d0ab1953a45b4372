import { integer, text } from '../../../../admin/option.ts'
import { JsonOnly, type Output, type Row, table, type Value } from '../../../../admin/verb.ts'
import {
  BROWSED_BYTES_MAX,
  type JsonTable,
  PAGE_ITEMS_MAX,
  type VhostPage,
} from '../../model/types/vhost-reports.ts'

export const pageOptions = {
  max: integer(100, { min: 1, max: PAGE_ITEMS_MAX }, 'maximum number of rows'),
  skip: integer(0, { min: 0, max: 1_000_000_000 }, 'rows to leave out at the start, for the next page'),
}

export const listOptions = { contains: text('text', 'only names that contain this text'), ...pageOptions }

export const BODY_BYTES = 4096

export const bodyBytes = integer(
  BODY_BYTES,
  { min: 16, max: BROWSED_BYTES_MAX, unit: 'bytes' },
  'longer bodies are cut',
)

/** Formats one page of a list as a table, with a hint on how to get the next page. */
export function pageTable(
  { items, total }: VhostPage<JsonTable>,
  { skip }: { readonly skip: number },
  columns: { readonly shown: readonly string[]; readonly spare: readonly string[] },
): Output {
  const end = skip + items.length
  const note = end < total ? `Rows ${skip + 1} to ${end} of ${total}. Next page: --skip ${end}` : undefined
  return {
    ...table(items.map(rowOf), columns.shown, note),
    ...(total > 0 && { empty: `The list ends at row ${total}.` }),
    spare: columns.spare,
    record: { total },
  }
}

/** Outputs each nested table twice: as text (`arguments`) and as JSON for programs (`argumentMap`). */
export function rowOf(item: JsonTable): Row {
  const row: Record<string, Value> = {}
  for (const [name, value] of Object.entries(item)) {
    const isTable = typeof value === 'object' && value !== null && !(value instanceof JsonOnly)
    row[name] = isTable ? pairsText(value) : (value as Value)
    if (isTable) row[name.replace(/ies$/, 'y').replace(/s?$/, 'Map')] = new JsonOnly(value)
  }
  return row
}

function pairsText(pairs: object): string {
  return Object.entries(pairs)
    .map(([name, value]) => `${name}=${typeof value === 'string' ? value : JSON.stringify(value)}`)
    .join(',')
}
