import { errnoOf, MqError, messageOf } from '../../base/errors.ts'
import { terminalMessage } from '../../base/written/terminal-text.ts'
import type { UserFile } from '../../base/written/text.ts'
import { ClientError } from '../../client/client-error.ts'
import type { ToolOrigin } from '../../client/cluster/tool-origin.ts'
import type { Client } from '../../client/index.ts'
import { Cluster } from '../cluster/cluster.ts'
import { Dialects } from '../dialects/dialects.ts'
import { NameTranslator } from '../dialects/name-translator.ts'
import { translateOutput, withTranslatedOutput } from '../dialects/translated-output.ts'
import { flagOf, inputOf } from '../option.ts'
import { proseText } from '../output/table-text.ts'
import type { StoreTool } from '../store-tool.ts'
import { withCauseOfMissingTopic } from '../topics/missing-topic.ts'
import {
  checkStates,
  type Lines,
  NothingDeletedError,
  type Output,
  type Row,
  type Verb,
  Verbatim,
  type VerbContext,
} from '../verb.ts'
import { linesText, printOutput } from './command-output.ts'
import { type Target, targetOf } from './contexts.ts'
import type { CliEnvironment } from './environment.ts'
import { errorText } from './error-text.ts'
import { ProgressBar } from './progress-bar.ts'
import { ask, askSecret, StyledText, show, showError } from './screen.ts'

const CLEAR_SCREEN = '\u001b[H\u001b[2J'

/** Exit codes for scripts. The `ternmq check` commands use Nagios plugin exit codes instead. */
export const ExitCode = { OK: 0, FAILED: 1, USAGE: 2 } as const

/** Options that all verbs share on the command line. */
export interface RunOptions extends Target {
  readonly isJson: boolean
  /** Whether to skip the confirmation prompt. */
  readonly isSure: boolean
  /** Whether deleting a name that does not exist has exit code 0. Default: false. */
  readonly isMissingNameOk?: boolean
  /** Whether results show the stored names of topics and groups, as RocketMQ's tools do. Default: false. */
  readonly showsAliases?: boolean
  /** Returns an option's flag as the user types it, for errors. Default: `--read-queues` for `readQueues`. */
  readonly labelOf?: (option: string) => string
}

/**
 * Runs a verb and prints its result.
 * @param given texts of the options by name; a switch has `true`
 * @returns the exit code
 */
export async function runVerb(
  verb: Verb,
  given: Readonly<Record<string, string>>,
  { options, environment }: { options: RunOptions; environment: CliEnvironment },
): Promise<number> {
  const progress = new ProgressBar(environment)
  const { login, namesrv } = options
  const { user, ...loginFacts } = loginFactsOf(environment, options)
  try {
    const typed = parseOptions(verb, given, options)
    const name = options.isSure ? undefined : nameToConfirm(verb, typed, environment)
    const client =
      verb.isLocal || verb.worksOffline?.(typed)
        ? undefined
        : await environment.connect(namesrv, originOf(verb), undefined, login)
    const dialects = new Dialects(environment.dialects, environment.clock, client)
    const spelling = new NameTranslator(dialects, notifier(environment))
    try {
      const input = await spelling.storedInput(verb.options, typed)
      const printer = new Printer(environment, options, { progress, empty: verb.empty?.(typed) })
      const store = verb.noun === 'store' || !client ? await environment.storeTool() : undefined
      // The confirmation prompt and the run can find the same problems, so print each warning once.
      const warn = name === undefined ? notifier(environment) : withoutRepeats(notifier(environment))
      const connectAs: VerbContext['connectAs'] = (other) =>
        environment.connect(namesrv, undefined, undefined, login, other)
      const context = withTranslatedOutput(
        verbContextOf({ client, store, dialects, spelling, user, warn, connectAs }, environment, printer),
      )
      if (name !== undefined) await confirm(verb, name, { context, input, environment })
      const output = await runInStore(verb, input, { context, environment })
      printer.end(await shownOutput(spelling, output, options))
      return exitCodeOf(output)
    } catch (error) {
      throw spelling.translateError(
        client ? await withCauseOfMissingTopic(new Cluster(client), error) : error,
      )
    } finally {
      await client?.close()
    }
  } catch (error) {
    progress.clear()
    if (verb.noun === 'check') return printUnknownState(error, options, environment)
    const text = `ternmq: ${errorText(error, { namesrv, verb, given, ...loginFacts })}`
    showError(
      environment,
      `${proseText(terminalMessage(text), { ...environment, isTerminal: environment.isErrorTerminal })}\n`,
    )
    return exitCodeOfError(error, options)
  }
}

/** How a command logs in. The variables have precedence over the context. */
function loginFactsOf(
  { variables }: CliEnvironment,
  { login }: Target,
): { user: string | undefined; savedUser: string | undefined; hasTls: boolean } {
  const savedUser = variables.TERNMQ_ACCESS_KEY || variables.TERNMQ_TOKEN ? undefined : login?.user
  const hasTls = (variables.TERNMQ_TLS || login?.tls || 'false') !== 'false'
  return { user: variables.TERNMQ_ACCESS_KEY || savedUser, savedUser, hasTls }
}

/** Returns a function that prints notices and warnings on standard error. */
function notifier(environment: CliEnvironment): (text: string) => void {
  return (text) => showError(environment, `ternmq: ${terminalMessage(text)}\n`)
}

function withoutRepeats(warn: (text: string) => void): (text: string) => void {
  const shown = new Set<string>()
  return (text) => {
    if (!shown.has(text)) warn(text)
    shown.add(text)
  }
}

async function shownOutput(spelling: NameTranslator, output: Output, options: RunOptions): Promise<Output> {
  if (options.showsAliases) return output
  const shown = await translateOutput(spelling, output)
  // In JSON output the result sentence is data, so it keeps the stored names of topics and groups.
  return options.isJson && shown.kind === 'done' && output.kind === 'done'
    ? { ...shown, text: output.text }
    : shown
}

function exitCodeOfError(error: unknown, { isMissingNameOk }: RunOptions): number {
  if (isMissingNameOk && error instanceof NothingDeletedError) return ExitCode.OK
  const isUsage = error instanceof MqError && error.kind === 'invalidParameter' && !isServerResponse(error)
  return isUsage ? ExitCode.USAGE : ExitCode.FAILED
}

function exitCodeOf(output: Output): number {
  if (output.kind === 'check') return checkStates.indexOf(output.state)
  return output.failure === undefined ? ExitCode.OK : ExitCode.FAILED
}

/** Reports a check that could not run as UNKNOWN, in one line on standard output like the other states. */
function printUnknownState(error: unknown, { isJson }: RunOptions, environment: CliEnvironment): number {
  const state = 'UNKNOWN'
  printOutput({ kind: 'check', state, text: messageOf(error), figures: {} }, { isJson, environment })
  return checkStates.indexOf(state)
}

/** @throws MqError invalidParameter for a missing or invalid option */
function parseOptions(
  verb: Verb,
  given: Readonly<Record<string, string>>,
  { labelOf = (name) => (verb.positional.includes(name) ? name : `--${flagOf(name)}`) }: RunOptions,
): Record<string, unknown> {
  const input = inputOf(verb.options, given, labelOf)
  // Compare --warn with --critical only if both are given: one alone may exceed the default of the other.
  if (given.warn && given.critical && Number(input.warn) > Number(input.critical))
    throw new MqError('invalidParameter', '--warn must not be above --critical')
  return input
}

function verbContextOf(
  {
    client,
    store,
    warn,
    ...parts
  }: { client: Client | undefined; store: StoreTool | undefined } & Pick<
    VerbContext,
    'connectAs' | 'dialects' | 'spelling' | 'user' | 'warn'
  >,
  environment: CliEnvironment,
  printer: Printer,
): VerbContext {
  const { clock, signal } = environment
  const notify = (text: string): void => {
    if (environment.isErrorTerminal) showError(environment, `${terminalMessage(text)}\n`)
  }
  const cluster = client && new Cluster(client, { notify, warn })
  let lastRead: UserFile | undefined
  return {
    ...parts,
    clock,
    signal,
    isJson: printer.isJson,
    warn,
    get store() {
      if (store) return store
      throw new MqError('internal', 'this verb has no store')
    },
    get cluster() {
      if (cluster) return cluster
      throw new MqError('internal', 'a local verb has no cluster')
    },
    readFile: (path) => {
      // Cache the file, so that the prompt and the run see the same content, even from a pipe.
      if (!lastRead || lastRead.path !== path) lastRead = readUserFile(path, environment)
      return lastRead
    },
    writeFile: (path, content) => writeUserFile(path, content, environment),
    readParts: (path) => readUserFileChunks(path, environment),
    askSecret: (question) => askSecret(environment, question),
    listenForQuit: () => environment.listenForQuit(),
    reach: (to, greeting) => environment.reach(to, greeting),
    connectSource: async (name) => {
      const { login, namesrv } = await targetOf(environment, {
        namesrv: /:\d/.test(name) ? name : undefined,
        context: name,
      })
      return new Cluster(await environment.connect(namesrv, { via: 'ternmq' }, 'source', login), {
        notify,
        warn,
      })
    },
    print: (row, text) => printer.print(row, text),
    whenRead: environment.whenRead,
    rabbitmq: environment.rabbitmq,
    modules: environment.modules,
    machine: environment.machine,
    schemas: environment.schemas,
    redraw: (output) => printer.redraw(output),
    notify,
    progress: (done, total, about) => printer.progress(done, total, about),
  }
}

/** @throws MqError notFound with the path of a file that cannot be read */
function readUserFile(path: string, environment: CliEnvironment): UserFile {
  try {
    return { path, content: environment.readFile(path), kind: 'invalidParameter' }
  } catch (cause) {
    throw unreadableFileError(path, cause)
  }
}

/** @throws MqError notFound with the path of a file that cannot be read */
async function* readUserFileChunks(path: string, environment: CliEnvironment): AsyncGenerator<Buffer> {
  try {
    yield* environment.readParts(path)
  } catch (cause) {
    throw environment.signal.aborted
      ? new MqError('refused', 'interrupted')
      : unreadableFileError(path, cause)
  }
}

function writeUserFile(path: string, content: string, environment: CliEnvironment): void {
  try {
    environment.writeFile(path, content)
  } catch (cause) {
    throw errnoOf(cause) === 'EISDIR' ? folderError(path) : cause
  }
}

function folderError(path: string): MqError {
  return new MqError('notFound', `${path} is a folder. Give the name of a file.`)
}

function unreadableFileError(path: string, cause: unknown): MqError {
  if (errnoOf(cause) === 'EISDIR') return folderError(path)
  if (errnoOf(cause) === 'ENOENT') return new MqError('notFound', `file ${path} does not exist`)
  return new MqError('notFound', `cannot read ${path}: ${messageOf(cause)}`, { cause })
}

/**
 * Prints the output of a verb. With `--json` that is one document, or one line per row if the verb
 * prints rows while it runs.
 */
class Printer {
  readonly isJson: boolean
  readonly #environment: CliEnvironment
  readonly #progress: ProgressBar
  readonly #emptyTableText: string | undefined
  #hasPrinted = false

  /** @param parts `empty` is the sentence to print if the result table has no rows */
  constructor(
    environment: CliEnvironment,
    { isJson }: RunOptions,
    parts: { readonly progress: ProgressBar; readonly empty: string | undefined },
  ) {
    this.#environment = environment
    this.isJson = isJson
    this.#progress = parts.progress
    this.#emptyTableText = parts.empty
  }

  print(row: Row, text: Lines | Verbatim | undefined): void {
    this.#progress.clear()
    this.#hasPrinted = true
    const environment = this.#environment
    if (this.isJson || text === undefined) show(environment, `${JSON.stringify(row)}\n`)
    else if (!(text instanceof Verbatim)) show(environment, `${linesText(text)}\n`)
    else if (environment.isTerminal) show(environment, text.text.replace(/^\ufeff|\r(?=\n)/g, ''))
    else show(environment, new StyledText(text.text))
  }

  redraw(output: Output): void {
    if (this.#environment.isTerminal && !this.isJson) show(this.#environment, new StyledText(CLEAR_SCREEN))
    this.#hasPrinted = true
    this.#write(output)
  }

  progress(done: number, total: number, about: string): void {
    this.#progress.show(done, total, about)
  }

  end(output: Output): void {
    this.#progress.clear()
    this.#write(output)
    // JSON output has only the rows, so say on standard error that an empty page has a next page.
    if (this.isJson && output.kind === 'table' && output.record?.cursor && output.rows.length === 0)
      showError(this.#environment, `ternmq: ${linesText(output.note ?? '')}\n`)
    if (output.failure !== undefined)
      showError(this.#environment, `ternmq: ${terminalMessage(output.failure)}\n`)
  }

  #write(output: Output): void {
    const [environment, isJson, empty] = [this.#environment, this.isJson, this.#emptyTableText]
    printOutput(output, { isJson, environment, empty, isLine: this.#hasPrinted })
  }
}

/** Runs a command. If the command works on a store folder, the folder is locked while it runs. */
async function runInStore(
  verb: Verb,
  input: Record<string, unknown>,
  { context, environment }: { readonly context: VerbContext; readonly environment: CliEnvironment },
): Promise<Output> {
  const place = verb.opens?.(input)
  const release = place && (await context.store.take(place, notifier(environment)))
  try {
    return await verb.run(context, input)
  } finally {
    release?.()
  }
}

/**
 * Returns the name that the user must confirm, or undefined if no prompt is needed.
 * @throws MqError invalidParameter in a script that must confirm with `--yes`
 */
function nameToConfirm(
  verb: Verb,
  input: Record<string, unknown>,
  { isTerminal }: CliEnvironment,
): string | undefined {
  const name = verb.destroys?.(input)
  if (name === undefined || isTerminal) return name
  if (verb.isSureInScripts) return undefined
  // Without an effect, only the question can tell what would be lost.
  if (verb.question && !verb.effect) return name
  throw unconfirmedError(effectOf(verb, input))
}

function unconfirmedError(effect: string): MqError {
  return new MqError('invalidParameter', `${effect} Add --yes to confirm.`)
}

/** Returns the sentence that tells the user what a command will do, for the confirmation prompt. */
function effectOf(verb: Verb, input: Record<string, unknown>): string {
  return verb.effect?.(input) ?? `This deletes ${verb.destroys?.(input)}.`
}

/**
 * Asks the user to type the name, or `y` if the verb loses no data.
 * @throws MqError invalidParameter for another answer, and in a script
 */
async function confirm(
  verb: Verb,
  name: string,
  {
    context,
    input,
    environment,
  }: {
    readonly context: VerbContext
    readonly input: Record<string, unknown>
    readonly environment: CliEnvironment
  },
): Promise<void> {
  const question = (await verb.question?.(context, input))?.text ?? effectOf(verb, input)
  if (!environment.isTerminal) throw unconfirmedError(question)
  const request = verb.isLossless ? 'Continue? (y/N) ' : `Type ${name} to confirm: `
  const answer = (await ask(environment, `${context.spelling.translateText(question)} ${request}`)).trim()
  if (verb.isLossless ? /^y(es)?$/i.test(answer) : context.spelling.confirms(answer, name)) return
  throw new MqError('invalidParameter', 'Not confirmed. Nothing was changed.')
}

function isServerResponse(error: MqError): boolean {
  return error instanceof ClientError && error.responseCode !== undefined
}

/** Returns how the CLI identifies itself. A benchmark connects as an application, so that it is not audited. */
function originOf({ name, noun }: Verb): ToolOrigin {
  return { via: 'ternmq', ...(noun === '' && name === 'bench' && { isUnstated: true }) }
}
