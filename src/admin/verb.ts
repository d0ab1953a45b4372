import type { ErrorKind } from '../base/errors.ts'
import type { Clock, Endpoint } from '../base/host.ts'
import type { WrittenFile } from '../base/written/text.ts'
import { ClientError } from '../client/client-error.ts'
import type { Cluster } from './cluster/cluster.ts'
import type { BrokerAddress } from './cluster/servers.ts'
import type { Dialects } from './dialects/dialects.ts'
import type { Spelling } from './dialects/spelling.ts'
import type { Report } from './doctor/report.ts'
import type { BodySchemas } from './formats/schemas/body-schemas.ts'
import type { InputOf, OptionTable } from './option.ts'
import type { RabbitmqLinks, UrlImport } from './rabbitmq-links.ts'
import type { Machine } from './reports/capacity/machine.ts'
import type { Problem } from './reports/problem.ts'
import type { StoreLocation, StoreTool } from './store-tool.ts'
import type { ApiTerms, ToolTerms } from './verb-terms.ts'

/** A cell of a result. */
export type Value = string | number | boolean | undefined | JsonOnly

/** A cell that only `--json` prints. It can be a list or an object. */
export class JsonOnly {
  readonly #value: unknown

  constructor(value: unknown) {
    this.#value = value
  }

  toJSON(): unknown {
    return this.#value
  }
}

/** One line, or several. A line break inside of a line is shown as an escape: it may come from a client. */
export type Lines = string | readonly string[]

/** A part of a file format. It is printed unchanged, unless standard output is a terminal. */
export class Verbatim {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }
}

/** Result of a verb: a table, the fields of one record, a text or the state of a check. */
export type Output = Result & {
  /** What failed although there is a result. It is printed as an error, and sets the exit code. */
  readonly failure?: string | undefined
}

type Result =
  | {
      readonly kind: 'table'
      readonly columns: readonly string[]
      readonly rows: readonly Row[]
      readonly note?: Lines
      /** Sentence for a table without rows, instead of that of the verb. */
      readonly empty?: string
      /** Columns that people see differently from JSON. */
      readonly shown?: Readonly<Record<string, ShownColumn>>
      /** Whether the cells are sentences. On a narrow terminal they are wrapped, not cut. */
      readonly isProse?: boolean
      /** Columns that are left out, in this order, until the table fits a terminal. */
      readonly spare?: readonly string[]
      /** Rows for `--json`, if they are not those for people. */
      readonly jsonRows?: readonly Row[]
      /** Facts about the whole table for the API, such as the cursor of the next page. */
      readonly record?: Row
    }
  | { readonly kind: 'record'; readonly record: Row }
  | { readonly kind: 'done'; readonly text: Lines; readonly record?: Row }
  | { readonly kind: 'check'; readonly state: CheckState; readonly text: string; readonly figures: Row }

/** How a column is printed for people. */
export interface ShownColumn {
  readonly heading: string
  readonly text?: (value: Value) => string
}

/** States of Nagios plugins, in the order of their exit codes. */
export const checkStates = ['OK', 'WARNING', 'CRITICAL', 'UNKNOWN'] as const

export type CheckState = (typeof checkStates)[number]

export type Row = Readonly<Record<string, Value>>

/** What a verb would do, with figures for programs. */
export interface Preview {
  readonly text: string
  readonly record?: Row
}

/** Everything that a verb needs to run. */
export interface VerbContext {
  /** Not available in local verbs. */
  readonly cluster: Cluster
  readonly store: StoreTool
  readonly dialects: Dialects
  /** Loads what the modules add to the commands of the core. */
  readonly modules: () => Promise<readonly ModuleTools[]>
  /** Options of the forms `<topic>` and `<group>`, and results, are translated for the verb. */
  readonly spelling: Spelling
  /** Loads what measures this machine. Only the command line has it. */
  readonly machine?: (() => Promise<Machine>) | undefined
  /** Only the command line has it. */
  readonly rabbitmq?: (() => Promise<RabbitmqLinks>) | undefined
  /** Loads the schemas of bodies, if the operator has named any. */
  readonly schemas?: (() => Promise<BodySchemas>) | undefined
  readonly clock: Clock
  /** The user who signs the requests, if there is one. */
  readonly user: string | undefined
  /** Whether the user has asked for JSON. */
  readonly isJson: boolean
  /** Aborted when the user interrupts the verb. */
  readonly signal: AbortSignal
  /** Prints a row while the verb runs: `text`, or the row as JSON. */
  print(row: Row, text?: Lines | Verbatim): void
  /** Waits until the reader has taken enough of the printed rows. */
  readonly whenRead?: (() => Promise<void>) | undefined
  /** Prints a result in place of the previous one. */
  redraw(output: Output): void
  /** Prints a hint for people on standard error, if that is a terminal. */
  notify(text: string): void
  /** Prints a warning on standard error, also in scripts. */
  warn(text: string): void
  /** Shows the progress of a long operation. */
  progress(done: number, total: number, about: string): void
  /**
   * Reads a file.
   * @throws MqError notFound when it cannot be read
   */
  readFile(path: string): WrittenFile
  writeFile(path: string, content: string): void
  /**
   * Reads a file of any size in parts, until the user interrupts the verb.
   * @param path `-` is standard input
   * @throws MqError notFound when it cannot be read
   */
  readParts(path: string): AsyncIterable<Buffer>
  /** Reads a line that the terminal does not show. Undefined if standard input is not a terminal. */
  askSecret(question: string): Promise<string | undefined>
  /** Lets the key `q` interrupt the verb, until the returned function is called. */
  listenForQuit(): () => void
  /**
   * Opens a connection to an address, and closes it.
   * @param greeting is sent first. The server gets some seconds to respond or to close the connection
   * @throws MqError connectionLost, timeout
   */
  reach(to: Endpoint, greeting?: Buffer): Promise<void>
  /**
   * Connects to a second cluster, with credentials of its own. The verb closes its client. Only the command line
   * has this.
   * @param name addresses of its NameServers, or a context
   */
  readonly connectSource?: (name: string) => Promise<Cluster>
}

/** What a module adds to the commands of the core. A module exports it from `admin/tools.ts`, where the build finds it. */
export interface ModuleTools {
  /** For `cluster problems`. Called for each broker that responds. */
  problems?(cluster: Cluster, broker: BrokerAddress): Promise<Problem[]>
  /** For `doctor`. Called for each master. */
  checkMaster?(cluster: Cluster, broker: BrokerAddress, report: Report): Promise<void>
  /** For `doctor`. Called once, with the masters that respond. */
  checkCluster?(context: VerbContext, masters: readonly BrokerAddress[], report: Report): Promise<void>
  /** Runs `import` for a source that is a URL. At most one module has this. */
  importFromUrl?(context: VerbContext, input: UrlImport): Promise<Output>
}

/** The sub-command of RocketMQ's mqadmin for a verb, with the option for each of its flags. */
export interface MqadminAlias<Name extends PropertyKey = string> {
  readonly name: string
  /** By `short` or `short,long`. A flag with an empty name is accepted without effect. */
  readonly flags: Readonly<Record<string, Name | ''>>
}

/** A command for operators, as the command line, REST and the dashboard share it. */
export interface Verb {
  /** `topic`, `group`, `message`: verbs are grouped by it. Empty for shortcuts. */
  readonly noun: string
  readonly name: string
  readonly about: string
  readonly options: OptionTable
  /** Names of the options that have no flag on the command line, in their order. */
  readonly positional: readonly string[]
  /** Sentence for a table without rows, such as "No producers are connected." */
  readonly empty?: (input: Readonly<Record<string, unknown>>) => string
  /** Name that the user types to confirm the verb. Undefined if it needs no confirmation. */
  readonly destroys?: (input: Readonly<Record<string, unknown>>) => string | undefined
  /** Sentence about what the verb will do, for the confirmation. */
  readonly effect?: (input: Readonly<Record<string, unknown>>) => string
  /** The same with figures of the cluster, for the question on a terminal. */
  readonly question?: (context: VerbContext, input: Readonly<Record<string, unknown>>) => Promise<Preview>
  /** Whether no data is lost. The user then confirms with `y` instead of the name. */
  readonly isLossless: boolean
  /** Whether only a terminal asks for confirmation. Scripts need no `--yes` then. */
  readonly isSureInScripts: boolean
  /** The store folder that the verb works in. It is locked before the verb runs. */
  readonly opens?: (input: Readonly<Record<string, unknown>>) => StoreLocation
  /**
   * Requirements of the server and what to do without them, printed after the errors of
   * `needsCodes`. Undefined if all brokers support the verb.
   */
  readonly needs: string | undefined
  /** Errors of a server that does not meet `needs`. */
  readonly needsCodes: readonly ErrorKind[]
  /** Whether it only uses files of this machine, and no cluster. */
  readonly isLocal: boolean
  /** Whether a verb that is not local needs no cluster with these options. */
  readonly worksOffline?: (input: Readonly<Record<string, unknown>>) => boolean
  /** Undefined if only the command line has it. */
  readonly api: ApiTerms | undefined
  /** Undefined if agents do not get it as a tool. It requires `api`. */
  readonly mcp: ToolTerms | undefined
  readonly mqadmin: readonly MqadminAlias[]
  readonly run: (context: VerbContext, input: Readonly<Record<string, unknown>>) => Promise<Output>
}

/** Thrown when the topic, group or user to delete does not exist. Ends mqadmin with exit code 0. */
export class NothingDeletedError extends ClientError {}

/** Creates a verb. The input of its functions has the types of its options. */
export function verb<Options extends OptionTable>(
  noun: string,
  name: string,
  parts: {
    readonly about: string
    readonly options: Options
    readonly positional?: readonly (keyof Options & string)[]
    readonly empty?: string | ((input: InputOf<Options>) => string)
    readonly destroys?: (input: InputOf<Options>) => string | undefined
    readonly effect?: (input: InputOf<Options>) => string
    readonly question?: (context: VerbContext, input: InputOf<Options>) => Promise<string | Preview>
    readonly isLossless?: boolean
    readonly isSureInScripts?: boolean
    readonly opens?: (input: InputOf<Options>) => StoreLocation
    readonly needs?: string
    /** Default: only `notSupported`. */
    readonly needsCodes?: readonly ErrorKind[]
    readonly isLocal?: boolean
    readonly worksOffline?: (input: InputOf<Options>) => boolean
    readonly api?: ApiTerms
    readonly mcp?: ToolTerms
    readonly mqadmin?: MqadminAlias<keyof Options> | readonly MqadminAlias<keyof Options>[]
    readonly run: (context: VerbContext, input: InputOf<Options>) => Promise<Output>
  },
): Verb {
  const {
    about,
    options,
    positional = [],
    empty,
    destroys,
    effect,
    question,
    isLossless = false,
    isSureInScripts = false,
    opens,
    needs,
    needsCodes = ['notSupported'],
    isLocal = false,
    worksOffline,
    mqadmin = [],
    run,
  } = parts
  return {
    noun,
    name,
    about,
    options,
    positional,
    needs,
    needsCodes,
    isLocal,
    isLossless,
    isSureInScripts,
    api: parts.api,
    mcp: parts.mcp,
    mqadmin: (Array.isArray(mqadmin) ? mqadmin : [mqadmin]) as readonly MqadminAlias[],
    ...(empty !== undefined && {
      empty: (input) => (typeof empty === 'string' ? empty : empty(input as InputOf<Options>)),
    }),
    ...(question && {
      question: async (context, input) => {
        const preview = await question(context, input as InputOf<Options>)
        return typeof preview === 'string' ? { text: preview } : preview
      },
    }),
    ...(destroys && { destroys: (input) => destroys(input as InputOf<Options>) }),
    ...(effect && { effect: (input) => effect(input as InputOf<Options>) }),
    ...(worksOffline && { worksOffline: (input) => worksOffline(input as InputOf<Options>) }),
    ...(opens && { opens: (input) => opens(input as InputOf<Options>) }),
    run: (context, input) => run(context, input as InputOf<Options>),
  }
}

/** A table. Default columns: those of the first row. */
export function table(
  rows: readonly Row[],
  columns?: readonly string[],
  note?: Lines,
): Output & { kind: 'table' } {
  return {
    kind: 'table',
    rows,
    columns: columns ?? shownNames(rows[0] ?? {}),
    ...(note !== undefined && { note }),
  }
}

/** Names of the cells of a row that people see. */
export function shownNames(row: Row): string[] {
  return Object.keys(row).filter((name) => !(row[name] instanceof JsonOnly))
}

export function record(fields: Row): Output {
  return { kind: 'record', record: fields }
}

/** Waits for some time, or until the user interrupts the verb. */
export async function pause({ clock, signal }: VerbContext, ms: number): Promise<void> {
  if (signal.aborted) return
  await new Promise<void>((resolve) => {
    const end = (): void => {
      timer.cancel()
      signal.removeEventListener('abort', end)
      resolve()
    }
    const timer = clock.after(ms, end)
    signal.addEventListener('abort', end)
  })
}

export function done(text: Lines, fields?: Row): Output {
  return { kind: 'done', text, ...(fields && { record: fields }) }
}
