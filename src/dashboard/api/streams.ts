import type { Call } from '../../admin/calls/call.ts'
import type { CallContext, CallEvent, CallResult } from '../../admin/calls/call-verb.ts'
import { CsvWriter } from '../../admin/output/csv.ts'
import type { Row } from '../../admin/verb.ts'
import type { Clock, Timer } from '../../base/host.ts'
import type { Reply } from '../exchange.ts'
import { HttpError } from '../http-error.ts'
import { NDJSON_TYPE } from './api-request.ts'
import { PacedReply } from './paced-reply.ts'

/** The keep-alive interval of a stream, because proxies close connections that are silent for a minute. */
const KEEP_ALIVE_MS = 15_000

const PROGRESS_INTERVAL_MS = 100

/** Runs the requested command. Rejects only with an `HttpError`. */
export type Run = (listener: Pick<CallContext, 'onEvent' | 'whenRead'>) => Promise<CallResult>

interface StreamParts {
  readonly reply: Reply
  readonly run: Run
  readonly clock: Clock
  readonly signal: AbortSignal
}

/** Streams a call's events as NDJSON lines while it runs, followed by its result or error. */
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
    timer = clock.after(KEEP_ALIVE_MS, alive)
  }
  const onEvent = (event: CallEvent): void => {
    if (event.type === 'progress') {
      if (event.done < event.total && (out.isBehind || clock.monoMs() - progressMs < PROGRESS_INTERVAL_MS))
        return
      progressMs = clock.monoMs()
    }
    if (offer.isEndless && out.isBehind) dropped += Number(event.type === 'row')
    else {
      reportDropped()
      line(event)
    }
  }
  // An endless command such as `tail` drops rows instead of waiting for a slow client.
  const whenRead = async (): Promise<void> => {
    if (!offer.isEndless) await out.whenRead()
    else if (!out.isBehind) reportDropped()
  }
  // The header `x-accel-buffering` keeps nginx from buffering the stream.
  reply.head(200, { 'content-type': NDJSON_TYPE, 'x-accel-buffering': 'no' })
  alive()
  const last = await run({ onEvent, whenRead }).then(
    (result) => ({ type: 'result', ...result }),
    (refusal: HttpError) => ({ type: 'error', ...refusal.body }),
  )
  timer?.cancel()
  reportDropped()
  line(last)
  out.end()
}

/**
 * Sends a call's rows as a file download. A file cannot carry an error, so a later failure closes the connection.
 * @throws HttpError if the call fails before its first row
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
    // Send the rows even if the command reports a failure, because that failure only summarizes them.
    if (failure !== undefined && !rows) throw new HttpError('refused', failure)
    begin(columns?.length ? columns : undefined)
    for (const row of rows ?? (record && text === undefined ? [record] : [])) add(row)
    out.add(csv?.end() ?? '')
    out.end()
  } catch (error) {
    if (!isBegun) throw error
    reply.destroy()
  }
}
