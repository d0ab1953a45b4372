import { displayed } from './displayed.ts'

/** Options of a verb. Empty ones are not sent. */
export type Input = Readonly<Record<string, string | number | boolean | undefined>>

/** The response to a call of a verb (docs/reference/http-api.md). */
export interface Result<Row = never, Fields = never> {
  readonly rows?: readonly Row[]
  readonly record?: Fields
  readonly text?: string
  readonly notes: readonly string[]
  readonly warnings: readonly string[]
  readonly failure?: string
  /** The name that confirms a change that deletes something. */
  readonly confirm?: string
  readonly command: string
}

/** What a verb reports while it runs. */
export type Update<Row> =
  | { readonly type: 'row'; readonly row: Row }
  | { readonly type: 'progress'; readonly done: number; readonly total: number }
  | { readonly type: 'warning'; readonly text: string }
  | { readonly type: 'dropped'; readonly count: number }
  | { readonly type: 'alive' }

type Line<Row, Fields> =
  | Update<Row>
  | ({ readonly type: 'result' } & Result<Row, Fields>)
  | { readonly type: 'error'; readonly kind: string; readonly message: string }

/** An error of the API. `kind` is `unreachable` if there was no complete response. */
export class ApiError extends Error {
  readonly kind: string

  constructor(kind: string, message: string, options?: ErrorOptions) {
    super(message, options)
    this.kind = kind
  }
}

/** Whether an error says that a topic, group or message does not exist. */
export function isMissing(error: unknown): boolean {
  return error instanceof ApiError && ['topicNotExist', 'groupNotExist', 'notFound'].includes(error.kind)
}

export function isForbidden(error: unknown): boolean {
  return error instanceof ApiError && error.kind === 'noPermission'
}

/** Whether the user has done something since the last request. Only that prolongs a session. */
let hasActed = true

export function noteActivity(): void {
  hasActed = true
}

/** The address of a verb. It is relative, as a proxy may serve the page below a path. */
export function urlOf(verb: string, input: Input = {}, extension = ''): string {
  return `api/v1/${verb.replace(' ', '/')}${extension}${queryOf(input)}`
}

/** The query of an address with its `?`. Empty without options. */
export function queryOf(input: Input): string {
  const query = String(new URLSearchParams(entriesOf(input).map(([name, value]) => [name, String(value)])))
  return query && `?${query}`
}

/** @throws ApiError */
export async function request<Body>(url: string, init: RequestInit = {}): Promise<Body> {
  const text = await (await send(url, init, 'application/json')).text()
  return JSON.parse(text || 'null')
}

/** Calls a verb and waits for its result. The options are in the body, as a cursor is too long for an address. */
export async function call<Row, Fields>(
  verb: string,
  input: Input,
  signal: AbortSignal | null = null,
): Promise<Result<Row, Fields>> {
  return displayedResult(await request(urlOf(verb), { ...postOf(input), signal }))
}

function displayedResult<Row, Fields>(result: Result<Row, Fields>): Result<Row, Fields> {
  const { record, rows } = result
  return {
    ...result,
    ...(rows && { rows: rows.map(displayed) }),
    ...(record && { record: displayed(record) }),
  }
}

/**
 * Calls a verb, and reports its rows and its progress while it runs.
 * @param onUpdates gets all that has arrived together
 * @throws ApiError, or the reason of the signal
 */
export async function stream<Row, Fields>(
  verb: string,
  input: Input,
  { signal, onUpdates }: { signal: AbortSignal; onUpdates: (updates: readonly Update<Row>[]) => void },
): Promise<Result<Row, Fields>> {
  const { body } = await send(urlOf(verb), { ...postOf(input), signal }, 'application/x-ndjson')
  for await (const texts of linesOf(body, signal)) {
    const lines = texts.map((text): Line<Row, Fields> => JSON.parse(text))
    const updates = lines.filter((line) => line.type !== 'result' && line.type !== 'error')
    onUpdates(updates.map((line) => (line.type === 'row' ? { ...line, row: displayed(line.row) } : line)))
    const last = lines.at(-1)
    if (last?.type === 'result') return displayedResult(last)
    if (last?.type === 'error') throw new ApiError(last.kind, last.message)
  }
  throw new ApiError('unreachable', 'the response has ended early')
}

async function* linesOf(body: Response['body'], signal: AbortSignal): AsyncGenerator<string[]> {
  const reader = body?.pipeThrough(new TextDecoderStream()).getReader()
  let rest = ''
  while (reader) {
    const { done, value } = await reader.read().catch((cause: unknown) => failed(cause, signal))
    if (done) return
    const lines = (rest + value).split('\n')
    rest = lines.pop() ?? ''
    yield lines.filter((line) => line !== '')
  }
}

async function send(url: string, init: RequestInit, accept: string): Promise<Response> {
  const headers = {
    accept,
    'x-ternmq-page': '1',
    ...(init.body !== undefined && { 'content-type': 'application/json' }),
    ...(!hasActed && { 'x-ternmq-refresh': '1' }),
  }
  hasActed = false
  const response = await fetch(url, { ...init, headers }).catch((cause: unknown) =>
    failed(cause, init.signal),
  )
  if (response.ok) return response
  // an error page of a proxy is not JSON
  if (!response.headers.get('content-type')?.includes('json'))
    throw new ApiError('unreachable', `status ${response.status}`)
  const { kind, message }: { kind: string; message: string } = await response.json()
  throw new ApiError(kind, message)
}

function failed(cause: unknown, signal: AbortSignal | null | undefined): never {
  const isCancelled = signal?.aborted && signal.reason?.name !== 'TimeoutError'
  throw isCancelled ? cause : new ApiError('unreachable', String(cause), { cause })
}

function postOf(input: Input): RequestInit {
  return { method: 'POST', body: JSON.stringify(Object.fromEntries(entriesOf(input))) }
}

function entriesOf(input: Input): [string, Input[string]][] {
  return Object.entries(input).filter(([, value]) => value !== undefined && value !== '')
}
