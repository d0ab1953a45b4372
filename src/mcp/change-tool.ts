import { callOf } from '../admin/calls/call.ts'
import type { CallResult } from '../admin/calls/call-verb.ts'
import type { Offer } from '../admin/calls/offers.ts'
import { timeMs } from '../admin/option.ts'
import type { Row } from '../admin/verb.ts'
import { PREVIEW_MINUTES, type Previews } from './previews.ts'
import type { ToolCall } from './tool-call.ts'
import { boundedResult } from './tool-result.ts'
import { cutText, type Fields, fieldsOf } from './tool-row.ts'

/** Of the rows that a verb prints while it runs, such as dead letters, these first ones are shown. */
const SAMPLE_ROWS = 5

const ABOUT_CHARACTERS_MAX = 400

const NEXT = `Nothing was changed. Show this preview to the user. To make the change, call again within ${PREVIEW_MINUTES} minutes, with the same arguments and this previewToken.`

/** Returns the preview of a change with a token, or makes the change if the call has that token. */
export async function runChange(call: ToolCall, previews: Previews): Promise<Fields> {
  const { tool, given, own, user } = call
  const change = { user, tool: tool.name, given }
  if (own.previewToken) {
    const { atMs, confirm } = previews.take(own.previewToken, change)
    const options = { ...withFixedTimes(tool.offer, given, atMs), ...(confirm !== undefined && { confirm }) }
    return shown(await run(call, options), { isPreview: false })
  }
  const atMs = call.clock.nowMs()
  const preview = await run(call, { ...withFixedTimes(tool.offer, given, atMs), preview: true })
  const { confirm, present } = preview.result
  const previewToken = previews.add(change, { atMs, confirm })
  const about = present && { present: cutText(present.about, ABOUT_CHARACTERS_MAX) }
  return shown(preview, { isPreview: true, previewToken, next: NEXT, ...about })
}

interface Outcome {
  readonly result: CallResult
  readonly rows: readonly Fields[]
  /** Number of all rows, also of those that were not kept. */
  readonly total: number
}

async function run(call: ToolCall, options: Readonly<Record<string, unknown>>): Promise<Outcome> {
  const sample: Row[] = []
  let printedCount = 0
  const result = await call.run(callOf(call.tool.offer, options), (row) => {
    if (printedCount++ < SAMPLE_ROWS) sample.push(row)
  })
  const { rows = [] } = result.present ?? result
  return { result, rows: [...sample, ...rows].map(fieldsOf), total: printedCount + rows.length }
}

function shown({ result, rows, total }: Outcome, fields: Fields): Fields {
  const cut = { total, more: 'Only the first rows are shown. The call applies to all of them.' }
  const head = (rowCount: number): Fields => ({ ...fields, ...(rowCount < total && cut) })
  return boundedResult({ result, rows: total > 0 || result.rows ? rows : undefined, head })
}

/** Replaces times such as `now-1h` by those that they mean at `nowMs`. */
function withFixedTimes(offer: Offer, given: ToolCall['given'], nowMs: number): ToolCall['given'] {
  const entries = Object.entries(given).map(([name, text]) => {
    // as in mqadmin, -1 means the end of a topic
    const isRelative = offer.options[name]?.form === '<time>' && /^(now|-(?!1$))/.test(text)
    const ms = isRelative ? timeMs(text, nowMs) : Number.NaN
    return [name, ms > 0 ? String(ms) : text]
  })
  return Object.fromEntries(entries)
}
