import { MqError } from '../../base/errors.ts'
import type { Clock, Endpoint } from '../../base/host.ts'
import type { Client } from '../../client/index.ts'
import type { RemotingCommand } from '../../protocol/frame/remoting-command.ts'
import type { Dialect } from '../../protocol/model/dialect.ts'
import { Cluster, type Fields, type Hints } from '../cluster/cluster.ts'
import type { RequestId } from '../cluster/servers.ts'
import { Dialects } from '../dialects/dialects.ts'
import { spelledContext, spelledOutput } from '../dialects/spelled-output.ts'
import { Spelling } from '../dialects/spelling.ts'
import { withCauseOfMissingTopic } from '../topics/missing-topic.ts'
import type { Lines, Output, Row, VerbContext } from '../verb.ts'
import { type Call, commandOf } from './call.ts'
import { checkAddresses } from './known-addresses.ts'
import { type PresentState, presentStateOf } from './present-state.ts'

/** Rows that a verb prints while it runs are collected up to these limits. */
const ROWS_MAX = 10_000
const ROW_CHARACTERS_MAX = 16 * 1024 * 1024

const LINES_MAX = 100

/** What happens while a verb runs. */
export type CallEvent =
  | { readonly type: 'row'; readonly row: Row }
  | { readonly type: 'progress'; readonly done: number; readonly total: number; readonly about: string }
  | { readonly type: 'warning'; readonly text: string }

/** Everything that a call needs to run. */
export interface CallContext {
  /** Signs with the key of `user`. It stays open. */
  readonly client: Client
  readonly user: string | undefined
  readonly clock: Clock
  readonly dialects: readonly Dialect[]
  readonly modules: VerbContext['modules']
  readonly signal: AbortSignal
  /** As in `VerbContext`. */
  readonly reach: (to: Endpoint, greeting?: Buffer) => Promise<void>
  readonly schemas?: VerbContext['schemas']
  /** Without it, the rows that the verb prints while it runs are collected in the result. */
  readonly onEvent?: ((event: CallEvent) => void) | undefined
  /** Awaited before each request to a broker, so that a slow reader of the events holds up the verb. */
  readonly whenRead?: (() => Promise<void>) | undefined
}

/** `JSON.stringify` gives rows and record as `--json` prints them. */
export interface CallResult {
  readonly rows?: readonly Row[]
  readonly columns?: readonly string[]
  readonly record?: Row
  readonly text?: string
  readonly notes: readonly string[]
  readonly warnings: readonly string[]
  /** What failed although there is a result. */
  readonly failure?: string
  /** Of a preview: the value of `confirm` that the call needs. */
  readonly confirm?: string
  /** Of a preview, if the verb has none of its own. */
  readonly present?: PresentState
  readonly command: string
}

type Content = Omit<CallResult, 'notes' | 'warnings' | 'command'>

/**
 * Runs a call of `callOf`. It uses no files, and connects only to servers of the cluster.
 * @throws MqError, ClientError; `callErrorOf` describes them
 */
export async function callVerb(call: Call, context: CallContext): Promise<CallResult> {
  const collected = new Collected(context)
  const verbContext = spelledContext(verbContextOf(call, context, collected))
  const rowsOf = async (reading: Call): Promise<readonly Row[]> => {
    const { rows = [], warnings } = await callVerb(reading, { ...context, onEvent: undefined })
    for (const text of warnings) if (!collected.warnings.includes(text)) collected.warn(text)
    return rows
  }
  try {
    await checkAddresses(call, verbContext)
    const content = await contentOf(call, verbContext, collected)
    const present = call.isPreview ? await presentStateOf(call, rowsOf) : undefined
    const { rows, notes, warnings } = collected
    return {
      ...content,
      ...(present && { present }),
      ...(rows.length > 0 && { rows: [...rows, ...(content.rows ?? [])] }),
      notes,
      warnings,
      command: commandOf(call),
    }
  } catch (error) {
    throw verbContext.spelling.inError(await withCauseOfMissingTopic(new Cluster(context.client), error))
  }
}

async function contentOf(call: Call, context: VerbContext, collected: Collected): Promise<Content> {
  const { offer, isPreview } = call
  const { verb } = offer
  const { spelling } = context
  const input = await spelling.storedInput(verb.options, call.input)
  const confirm = verb.destroys?.(call.input)
  if (isPreview && offer.ownPreview === undefined) {
    const preview = await verb.question?.(context, input)
    const text = preview ? spelling.inText(preview.text) : effectOf(call)
    return { ...preview, text, ...(confirm !== undefined && { confirm }) }
  }
  if (!isPreview && confirm !== undefined && !spelling.confirms(call.confirm, confirm))
    throw new MqError('invalidParameter', `${effectOf(call)} To confirm it, set confirm to "${confirm}".`)
  const output = await spelledOutput(spelling, await verb.run(context, input))
  if (output.kind === 'table' && output.note !== undefined) collected.note(textOf(output.note))
  return {
    ...shownOf(output),
    ...(output.failure !== undefined && { failure: output.failure }),
    ...(isPreview && confirm !== undefined && { confirm }),
  }
}

function effectOf(call: Call): string {
  const { does, verb } = call.offer
  return verb.effect?.(call.input) ?? `This would ${does ?? verb.about}: ${commandOf(call)}`
}

function shownOf(output: Output): Content {
  if (output.kind === 'record') return { record: output.record }
  if (output.kind === 'check')
    return { text: output.text, record: { state: output.state, ...output.figures } }
  const record = 'record' in output && output.record ? { record: output.record as Row } : {}
  if (output.kind === 'done') return { text: textOf(output.text), ...record }
  return { rows: output.jsonRows ?? output.rows, columns: output.columns, ...record }
}

function textOf(lines: Lines): string {
  return [lines].flat().join('\n')
}

/** What a verb prints beside its result. */
class Collected {
  readonly rows: Row[] = []
  readonly notes: string[] = []
  readonly warnings: string[] = []
  readonly #onEvent: CallContext['onEvent']
  readonly #full = new AbortController()
  #characters = 0

  constructor({ onEvent }: CallContext) {
    this.#onEvent = onEvent
  }

  /** Aborted when no more rows are taken. */
  get fullSignal(): AbortSignal {
    return this.#full.signal
  }

  print(row: Row): void {
    if (this.#onEvent) this.#onEvent({ type: 'row', row })
    else if (this.rows.length < ROWS_MAX && this.#characters < ROW_CHARACTERS_MAX) {
      this.rows.push(row)
      this.#characters += JSON.stringify(row).length
    } else if (!this.#full.signal.aborted) {
      this.warnings.push(
        `Only the first ${this.rows.length} rows are returned. Ask for fewer, or for a stream.`,
      )
      this.#full.abort()
    }
  }

  note(text: string): void {
    // hints about keys are for terminals
    if (text !== '' && !text.includes('Ctrl+C') && this.notes.length < LINES_MAX) this.notes.push(text)
  }

  warn(text: string): void {
    if (this.warnings.length < LINES_MAX) this.warnings.push(text)
    this.#onEvent?.({ type: 'warning', text })
  }
}

/** Waits for the reader of the events before each request. */
class PacedCluster extends Cluster {
  readonly #whenRead: () => Promise<void>

  constructor(client: Client, whenRead: () => Promise<void>, hints: Hints) {
    super(client, hints)
    this.#whenRead = whenRead
  }

  override async broker(
    address: string,
    code: RequestId,
    fields?: Fields,
    body?: Buffer,
  ): Promise<RemotingCommand> {
    await this.#whenRead()
    return super.broker(address, code, fields, body)
  }
}

function verbContextOf(
  { isChange, isPreview }: Call,
  context: CallContext,
  collected: Collected,
): VerbContext {
  const { client, clock, user, reach, onEvent } = context
  const whenRead = async (): Promise<void> => {
    await context.whenRead?.()
    // a change stops only where its verb checks the signal, so that it is not left half done
    if (!isChange && context.signal.aborted) throw new MqError('closed', 'The call was aborted.')
  }
  const notify = (text: string): void => collected.note(text)
  const warn = (text: string): void => collected.warn(text)
  const noFiles = (): never => {
    throw new MqError('noPermission', 'Only the command line can use files.')
  }
  const dialects = new Dialects(context.dialects, clock, client)
  return {
    dialects,
    spelling: new Spelling(dialects, warn),
    cluster: new PacedCluster(client, whenRead, { notify, warn }),
    clock,
    user,
    reach,
    // a change or a preview continues when the row limit is reached, so that its counts are complete
    signal: isChange || isPreview ? context.signal : AbortSignal.any([context.signal, collected.fullSignal]),
    isJson: true,
    get store() {
      return noFiles()
    },
    readFile: noFiles,
    writeFile: noFiles,
    readParts: noFiles,
    askSecret: async () => undefined,
    listenForQuit: () => () => undefined,
    print: (row) => collected.print(row),
    whenRead: context.whenRead,
    schemas: context.schemas,
    modules: context.modules,
    redraw: () => undefined,
    notify,
    warn,
    progress: (done, total, about) => onEvent?.({ type: 'progress', done, total, about }),
  }
}
