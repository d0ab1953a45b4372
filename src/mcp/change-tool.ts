import { callOf } from '../admin/calls/call.ts'
import type { Offer } from '../admin/calls/offers.ts'
import { timeMs } from '../admin/option.ts'
import type { Row } from '../admin/verb.ts'
import { PREVIEW_MINUTES, type Previews } from './previews.ts'
import type { ToolCall } from './tool-call.ts'
import { boundedResult } from './tool-result.ts'
import { type Fields, fieldsOf } from './tool-row.ts'

/** Of the rows that a verb prints while it runs, such as dead letters, these first ones are shown. */
const SAMPLE_ROWS = 5

const NEXT = `Nothing was changed. Show this preview to the user. To make the change, call again within ${PREVIEW_MINUTES} minutes, with the same arguments and this previewToken.`

/** Returns the preview of a change with a token, or makes the change if the call has that token. */
export async function runChange(call: ToolCall, previews: Previews): Promise<Fields> {
  const { tool, given, own, user } = call
  const change = { user, tool: tool.name, given }
  if (own.previewToken) {
    const { atMs, confirm } = previews.take(own.previewToken, change)
    const options = { ...withFixedTimes(tool.offer, given, atMs), ...(confirm !== undefined && { confirm }) }
    return runShown(call, options, () => ({ isPreview: false }))
  }
  const atMs = call.clock.nowMs()
  return runShown(call, { ...withFixedTimes(tool.offer, given, atMs), preview: true }, (confirm) => ({
    isPreview: true,
    previewToken: previews.add(change, { atMs, confirm }),
    next: NEXT,
  }))
}

async function runShown(
  call: ToolCall,
  options: Readonly<Record<string, unknown>>,
  headOf: (confirm: string | undefined) => Fields,
): Promise<Fields> {
  const sample: Row[] = []
  let printedCount = 0
  const result = await call.run(callOf(call.tool.offer, options), (row) => {
    if (printedCount++ < SAMPLE_ROWS) sample.push(row)
  })
  const rows = [...sample, ...(result.rows ?? [])].map(fieldsOf)
  const total = printedCount + (result.rows?.length ?? 0)
  const fields = headOf(result.confirm)
  const head = (rowCount: number): Fields => ({
    ...fields,
    ...(rowCount < total && {
      total,
      more: 'Only the first rows are shown. The call applies to all of them.',
    }),
  })
  return boundedResult({ result, rows: total > 0 || result.rows ? rows : undefined, head })
}

/** Replaces times such as `now-1h` by those that they mean at `nowMs`. */
function withFixedTimes(offer: Offer, given: ToolCall['given'], nowMs: number): ToolCall['given'] {
  const entries = Object.entries(given).map(([name, text]) => {
    // -1 is mqadmin's word for the end of a topic
    const isRelative = offer.options[name]?.form === '<time>' && /^(now|-(?!1$))/.test(text)
    const ms = isRelative ? timeMs(text, nowMs) : Number.NaN
    return [name, ms > 0 ? String(ms) : text]
  })
  return Object.fromEntries(entries)
}
