import { callOf } from '../admin/calls/call.ts'
import { inputOf } from '../admin/option.ts'
import type { ToolCall } from './tool-call.ts'
import { boundedResult } from './tool-result.ts'
import { type Fields, fieldsOf } from './tool-row.ts'
import { bodyOptions, pageOptions, searchOptions } from './tools.ts'

/** The most rows that paging can reach, because each page also reads all rows before it. */
const PAGED_ROWS_MAX = 1000

const optionLabelOf = (name: string): string => name

/** Runs a tool that only reads. */
export async function runRead(call: ToolCall): Promise<Fields> {
  const { tool, given, own } = call
  if (tool.paging === 'skip') return readPage(call)
  if (tool.paging === 'own') return readCommandPagedRows(call)
  if (tool.paging === 'cursor') return readFromCursor(call)
  const { bodyFrom } = inputOf(bodyOptions, own, optionLabelOf) as { bodyFrom: number }
  const result = await call.run(callOf(tool.offer, given))
  return boundedResult({ result, rows: result.rows?.map(fieldsOf), bodyFrom })
}

function pageOptionsOf({ own }: ToolCall): { max: number; skip: number; contains?: string } {
  return inputOf({ ...pageOptions, ...searchOptions }, own, optionLabelOf) as { max: number; skip: number }
}

async function readPage(call: ToolCall): Promise<Fields> {
  const { offer, keepsMax, rank } = call.tool
  const { contains, max, skip } = pageOptionsOf(call)
  // Fetch one extra row to detect a next page.
  const sought = 'max' in offer.options && !keepsMax ? Math.min(skip + max + 1, PAGED_ROWS_MAX) : undefined
  const result = await call.run(callOf(offer, { ...call.given, ...(sought && { max: sought }) }))
  const found = (result.rows ?? []).map(fieldsOf)
  const all = contains === undefined ? found : found.filter((row) => hasText(row, contains.toLowerCase()))
  if (rank) all.sort((a, b) => rank(b) - rank(a))
  const isAll = all.length < (sought ?? Number(offer.options.max?.fallback ?? Number.POSITIVE_INFINITY))
  const head = (rowCount: number): Fields => {
    const next = skip + rowCount
    if (next < all.length)
      return {
        ...(isAll && { total: all.length }),
        more: nextPageHint(next),
      }
    return isAll
      ? { total: all.length }
      : { more: 'There may be more rows. To get them, choose narrower filters.' }
  }
  return boundedResult({ result, rows: all.slice(skip, skip + max), head })
}

async function readCommandPagedRows(call: ToolCall): Promise<Fields> {
  const asked = callOf(call.tool.offer, { ...call.given, max: pageOptionsOf(call).max })
  const { record, ...result } = await call.run(asked)
  const [skip, total] = [Number(asked.input.skip), Number(record?.total)]
  const head = (count: number): Fields => ({
    total,
    ...(skip + count < total && { more: nextPageHint(skip + count) }),
  })
  return boundedResult({ result, rows: result.rows?.map(fieldsOf), head })
}

function nextPageHint(skip: number): string {
  return `There are more rows. Call again with skip: ${skip}.`
}

function hasText(value: unknown, text: string): boolean {
  if (typeof value === 'string') return value.toLowerCase().includes(text)
  return (
    typeof value === 'object' && value !== null && Object.values(value).some((each) => hasText(each, text))
  )
}

async function readFromCursor(call: ToolCall): Promise<Fields> {
  for (let { max } = pageOptionsOf(call); ; ) {
    const { record, ...result } = await call.run(callOf(call.tool.offer, { ...call.given, max }))
    const { cursor, ...counts } = fieldsOf(record ?? {})
    const more = 'There can be more messages. Call again with the same arguments and this cursor.'
    const rows = (result.rows ?? []).map(fieldsOf)
    const shown = boundedResult({
      result,
      rows,
      head: () => ({ ...counts, ...(Boolean(cursor) && { cursor, more }) }),
    })
    const shownCount = (shown.rows as readonly Fields[]).length
    if (shownCount === rows.length) return shown
    // Retry with only as many rows as fit in the result, or the next page's cursor would skip the rest.
    max = shownCount
  }
}
