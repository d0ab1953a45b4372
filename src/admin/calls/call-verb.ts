import { MqError } from '../../base/errors.ts'
import type { Clock, Endpoint } from '../../base/host.ts'
import type { Client } from '../../client/index.ts'
import type { RemotingCommand } from '../../protocol/frame/remoting-command.ts'
import type { Dialect } from '../../protocol/model/dialect.ts'
import { Cluster, type Fields, type NoticeSink } from '../cluster/cluster.ts'
import type { RequestId } from '../cluster/servers.ts'
import { Dialects } from '../dialects/dialects.ts'
import { NameTranslator } from '../dialects/name-translator.ts'
import { translateOutput, withTranslatedOutput } from '../dialects/translated-output.ts'
import { withCauseOfMissingTopic } from '../topics/missing-topic.ts'
import type { Lines, Output, Row, VerbContext } from '../verb.ts'
import { type Call, commandOf } from './call.ts'
import { checkAddresses } from './known-addresses.ts'
import { type PresentState, presentStateOf } from './present-state.ts'

/** Rows that a verb prints while it runs are collected up to these limits. */
const ROWS_MAX = 10_000
const ROW_CHARACTERS_MAX = 16 * 1024 * 1024

const LINES_MAX = 100

/** An event that a running admin command streams to its API caller. */
export type CallEvent =
  | { readonly type: 'row'; readonly row: Row }
  | { readonly type: 'progress'; readonly done: number; readonly total: number; readonly about: string }
  | { readonly type: 'warning'; readonly text: string }

/** The dependencies for running an admin command through the HTTP API or MCP. */
export interface CallContext {
  /** The client that signs requests with the key of `user`. The call does not close it. */
  readonly client: Client
  readonly user: string | undefined
  readonly clock: Clock
  readonly dialects: readonly Dialect[]
  readonly modules: VerbContext['modules']
  readonly signal: AbortSignal
  /** Tests whether an address is reachable: opens a connection and closes it. */
  readonly reach: (to: Endpoint, greeting?: Buffer) => Promise<void>
  readonly schemas?: VerbContext['schemas']
  /** Receives output while the command runs. If omitted, printed rows are collected in the result. */
  readonly onEvent?: ((event: CallEvent) => void) | undefined
  /** Backpressure: awaited before each broker request, so that a slow event consumer slows the command. */
  readonly whenRead?: (() => Promise<void>) | undefined
}

/** The result of an admin call. `JSON.stringify` formats its rows and record as `--json` does. */
export interface CallResult {
  readonly rows?: readonly Row[]
  readonly columns?: readonly string[]
  readonly record?: Row
  readonly text?: string
  readonly notes: readonly string[]
  readonly warnings: readonly string[]
  /** The error text of a partial failure that still produced a result. */
  readonly failure?: string
  /** In a preview: the value to pass as `confirm` to make the change. */
  readonly confirm?: string
  /** In a preview of a change: the current state of what it would modify, unless the command has its own dry run. */
  readonly present?: PresentState
  readonly command: string
}

type CallContent = Omit<CallResult, 'notes' | 'warnings' | 'command'>

/**
 * Runs an admin call. It uses no files, and connects only to servers of the cluster.
 * @throws MqError, ClientError; `callErrorOf` describes them
 */
export async function callVerb(call: Call, context: CallContext): Promise<CallResult> {
  const collected = new OutputCollector(context)
  const verbContext = withTranslatedOutput(verbContextOf(call, context, collected))
  const rowsOf = async (reading: Call): Promise<readonly Row[]> => {
    const { rows = [], warnings } = await callVerb(reading, { ...context, onEvent: undefined })
    for (const text of warnings) if (!collected.warnings.includes(text)) collected.warn(text)
    return rows
  }
  try {
    await checkAddresses(call, verbContext)
    const content = await runOrPreview(call, verbContext, collected)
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
    throw verbContext.spelling.translateError(
      await withCauseOfMissingTopic(new Cluster(context.client), error),
    )
  }
}

async function runOrPreview(
  call: Call,
  context: VerbContext,
  collected: OutputCollector,
): Promise<CallContent> {
  const { offer, isPreview } = call
  const { verb } = offer
  const { spelling } = context
  const input = await spelling.storedInput(verb.options, call.input)
  const confirm = verb.destroys?.(call.input)
  if (isPreview && offer.ownPreview === undefined) {
    const preview = await verb.question?.(context, input)
    const text = preview ? spelling.translateText(preview.text) : effectTextOf(call)
    return { ...preview, text, ...(confirm !== undefined && { confirm }) }
  }
  if (!isPreview && confirm !== undefined && !spelling.confirms(call.confirm, confirm))
    throw new MqError('invalidParameter', `${effectTextOf(call)} To confirm it, set confirm to "${confirm}".`)
  const output = await translateOutput(spelling, await verb.run(context, input))
  if (output.kind === 'table' && output.note !== undefined) collected.note(joinLines(output.note))
  return {
    ...contentOfOutput(output),
    ...(output.failure !== undefined && { failure: output.failure }),
    ...(isPreview && confirm !== undefined && { confirm }),
  }
}

function effectTextOf(call: Call): string {
  const { does, verb } = call.offer
  return verb.effect?.(call.input) ?? `This would ${does ?? verb.about}: ${commandOf(call)}`
}

function contentOfOutput(output: Output): CallContent {
  if (output.kind === 'record') return { record: output.record }
  if (output.kind === 'check')
    return { text: output.text, record: { state: output.state, ...output.figures } }
  const record = 'record' in output && output.record ? { record: output.record as Row } : {}
  if (output.kind === 'done') return { text: joinLines(output.text), ...record }
  return { rows: output.jsonRows ?? output.rows, columns: output.columns, ...record }
}

function joinLines(lines: Lines): string {
  return [lines].flat().join('\n')
}

/** Collects the rows, notes and warnings that a command prints while it runs. */
class OutputCollector {
  readonly rows: Row[] = []
  readonly notes: string[] = []
  readonly warnings: string[] = []
  readonly #onEvent: CallContext['onEvent']
  readonly #limitReached = new AbortController()
  #characters = 0

  constructor({ onEvent }: CallContext) {
    this.#onEvent = onEvent
  }

  /** Aborted when the limit for collected rows is reached. */
  get limitSignal(): AbortSignal {
    return this.#limitReached.signal
  }

  print(row: Row): void {
    if (this.#onEvent) this.#onEvent({ type: 'row', row })
    else if (this.rows.length < ROWS_MAX && this.#characters < ROW_CHARACTERS_MAX) {
      this.rows.push(row)
      this.#characters += JSON.stringify(row).length
    } else if (!this.#limitReached.signal.aborted) {
      this.warnings.push(
        `Only the first ${this.rows.length} rows are returned. Ask for fewer, or for a stream.`,
      )
      this.#limitReached.abort()
    }
  }

  note(text: string): void {
    // Hints about keyboard shortcuts only make sense in a terminal.
    if (text !== '' && !text.includes('Ctrl+C') && this.notes.length < LINES_MAX) this.notes.push(text)
  }

  warn(text: string): void {
    if (this.warnings.length < LINES_MAX) this.warnings.push(text)
    this.#onEvent?.({ type: 'warning', text })
  }
}

/** A `Cluster` with backpressure: each broker request waits until the caller has read the earlier events. */
class PacedCluster extends Cluster {
  readonly #whenRead: () => Promise<void>

  constructor(client: Client, whenRead: () => Promise<void>, hints: NoticeSink) {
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
  collected: OutputCollector,
): VerbContext {
  const { client, clock, user, reach, onEvent } = context
  const whenRead = async (): Promise<void> => {
    await context.whenRead?.()
    // A change stops only where its command checks the signal, so that it is not left half done.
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
    spelling: new NameTranslator(dialects, warn),
    cluster: new PacedCluster(client, whenRead, { notify, warn }),
    clock,
    user,
    reach,
    // A change or a preview continues when the row limit is reached, so that its counts are complete.
    signal: isChange || isPreview ? context.signal : AbortSignal.any([context.signal, collected.limitSignal]),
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
