import type { Call } from '../../admin/calls/call.ts'
import type { CallContext, CallEvent, CallResult } from '../../admin/calls/call-verb.ts'
import { CsvWriter } from '../../admin/output/csv.ts'
import type { Row } from '../../admin/verb.ts'
import type { Clock, Timer } from '../../base/host.ts'
import type { Reply } from '../exchange.ts'
import { Refusal } from '../refusal.ts'
import { NDJSON_TYPE } from './api-request.ts'
import { PacedReply } from './paced-reply.ts'

/** Proxies close connections that are silent for a minute. */
const ALIVE_MS = 15_000

const PROGRESS_MS = 100

/** Runs the verb. It rejects with a `Refusal` only. */
export type Run = (listener: Pick<CallContext, 'onEvent' | 'whenRead'>) => Promise<CallResult>

interface StreamParts {
  readonly reply: Reply
  readonly run: Run
  readonly clock: Clock
  readonly signal: AbortSignal
}

/** Sends the events of a call as lines while it runs, and its result or error last. */
export async function sendStream({ offer }: Call, { reply, run, clock, signal }: StreamParts): Promise<void> {
  const out = new PacedReply(reply, clock, signal)
  const line = (content: object): void => out.add(`${JSON.stringify(content)}\n`)
  let [dropped, progressMs] = [0, Number.NEGATIVE_INFINITY]
  let timer: Timer | undefined
  const reportDropped = (): void => {
    if (dropped > 0) line({ type: 'dropped', count: dropped })
    dropped = 0
  }
  const alive = (): void => {
    if (!out.isBehind) line({ type: 'alive' })
    timer = clock.after(ALIVE_MS, alive)
  }
  const onEvent = (event: CallEvent): void => {
    if (event.type === 'progress') {
      if (event.done < event.total && (out.isBehind || clock.monoMs() - progressMs < PROGRESS_MS)) return
      progressMs = clock.monoMs()
    }
    if (offer.isEndless && out.isBehind) dropped += Number(event.type === 'row')
    else {
      reportDropped()
      line(event)
    }
  }
  // a tail stays at the newest messages instead of waiting for its reader
  const whenRead = async (): Promise<void> => {
    if (!offer.isEndless) await out.whenRead()
    else if (!out.isBehind) reportDropped()
  }
  // nginx would collect the lines
  reply.head(200, { 'content-type': NDJSON_TYPE, 'x-accel-buffering': 'no' })
  alive()
  const last = await run({ onEvent, whenRead }).then(
    (result) => ({ type: 'result', ...result }),
    (refusal: Refusal) => ({ type: 'error', ...refusal.body }),
  )
  timer?.cancel()
  reportDropped()
  line(last)
  out.end()
}

/**
 * Sends the rows of a call as a file. A file has no place for an error, so the connection is then closed.
 * @throws Refusal if the call fails before its first row
 */
export async function sendDownload(
  { offer }: Call,
  format: 'csv' | 'ndjson',
  { reply, run, clock, signal }: StreamParts,
): Promise<void> {
  const out = new PacedReply(reply, clock, signal)
  let csv: CsvWriter | undefined
  let warnings = 0
  let isBegun = false
  const begin = (columns?: readonly string[]): void => {
    if (isBegun) return
    isBegun = true
    if (format === 'csv') csv = new CsvWriter(columns)
    reply.head(200, {
      'content-type': csv ? 'text/csv; charset=utf-8' : NDJSON_TYPE,
      'content-disposition': `attachment; filename="${offer.words.replace(' ', '-')}.${format}"`,
      ...(warnings > 0 && { 'x-ternmq-warnings': String(warnings) }),
    })
  }
  const add = (row: Row): void => out.add(csv ? csv.line(row) : `${JSON.stringify(row)}\n`)
  const onEvent = (event: CallEvent): void => {
    if (event.type === 'warning') warnings++
    if (event.type !== 'row') return
    begin()
    add(event.row)
  }
  try {
    const { columns, failure, record, rows, text } = await run({ onEvent, whenRead: () => out.whenRead() })
    // the failure of a table, such as that of `doctor`, only sums up its rows
    if (failure !== undefined && !rows) throw new Refusal('refused', failure)
    begin(columns?.length ? columns : undefined)
    for (const row of rows ?? (record && text === undefined ? [record] : [])) add(row)
    out.add(csv?.end() ?? '')
    out.end()
  } catch (error) {
    if (!isBegun) throw error
    reply.destroy()
  }
}
