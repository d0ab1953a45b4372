import { callOf } from '../admin/calls/call.ts'
import type { CallResult } from '../admin/calls/call-verb.ts'
import type { ApiVerb } from '../admin/calls/offers.ts'
import { timeMs } from '../admin/option.ts'
import type { Row } from '../admin/verb.ts'
import { PREVIEW_MINUTES, type Previews } from './previews.ts'
import type { ToolCall } from './tool-call.ts'
import { boundedResult } from './tool-result.ts'
import { cutText, type Fields, fieldsOf } from './tool-row.ts'

/** How many of the rows that a command prints while it runs, such as dead letters, the result includes. */
const SAMPLE_ROWS = 5

const DESCRIPTION_LENGTH_MAX = 400

const PREVIEW_INSTRUCTIONS = `Nothing was changed. Show this preview to the user. To make the change, call again within ${PREVIEW_MINUTES} minutes, with the same arguments and this previewToken.`

/** Runs a modifying tool: returns a preview and a token, or makes the change if the call has that token. */
export async function runChange(call: ToolCall, previews: Previews): Promise<Fields> {
  const { tool, given, own, user } = call
  const change = { user, tool: tool.name, given }
  if (own.previewToken) {
    const { atMs, confirm } = previews.redeem(own.previewToken, change)
    const options = { ...withFixedTimes(tool.offer, given, atMs), ...(confirm !== undefined && { confirm }) }
    return toolResultOf(await run(call, options), { isPreview: false })
  }
  const atMs = call.clock.nowMs()
  const preview = await run(call, { ...withFixedTimes(tool.offer, given, atMs), preview: true })
  const { confirm, present } = preview.result
  const previewToken = previews.add(change, { atMs, confirm })
  const about = present && { present: cutText(present.about, DESCRIPTION_LENGTH_MAX) }
  return toolResultOf(preview, { isPreview: true, previewToken, next: PREVIEW_INSTRUCTIONS, ...about })
}

interface ChangeOutcome {
  readonly result: CallResult
  readonly rows: readonly Fields[]
  /** The total number of rows, including those left out of `rows`. */
  readonly total: number
}

async function run(call: ToolCall, options: Readonly<Record<string, unknown>>): Promise<ChangeOutcome> {
  const sample: Row[] = []
  let printedCount = 0
  const result = await call.run(callOf(call.tool.offer, options), (row) => {
    if (printedCount++ < SAMPLE_ROWS) sample.push(row)
  })
  const { rows = [] } = result.present ?? result
  return { result, rows: [...sample, ...rows].map(fieldsOf), total: printedCount + rows.length }
}

function toolResultOf({ result, rows, total }: ChangeOutcome, fields: Fields): Fields {
  const cut = { total, more: 'Only the first rows are shown. The call applies to all of them.' }
  const head = (rowCount: number): Fields => ({ ...fields, ...(rowCount < total && cut) })
  return boundedResult({ result, rows: total > 0 || result.rows ? rows : undefined, head })
}

/** Replaces relative times such as `now-1h` with absolute times, counted from `nowMs`. */
function withFixedTimes(offer: ApiVerb, given: ToolCall['given'], nowMs: number): ToolCall['given'] {
  const entries = Object.entries(given).map(([name, text]) => {
    // As in mqadmin, -1 means the end of a topic, and is not a relative time.
    const isRelative = offer.options[name]?.form === '<time>' && /^(now|-(?!1$))/.test(text)
    const ms = isRelative ? timeMs(text, nowMs) : Number.NaN
    return [name, ms > 0 ? String(ms) : text]
  })
  return Object.fromEntries(entries)
}
