import type { ErrorKind } from '../base/errors.ts'
import type { Clock, Endpoint } from '../base/host.ts'
import type { UserFile } from '../base/written/text.ts'
import { ClientError } from '../client/client-error.ts'
import type { Client } from '../client/index.ts'
import type { Credentials } from '../protocol/frame/signature.ts'
import type { BrokerChoice, Cluster } from './cluster/cluster.ts'
import type { BrokerAddress } from './cluster/servers.ts'
import type { ApplyRules, ModuleChange } from './cluster-file/change.ts'
import type { Dialects } from './dialects/dialects.ts'
import type { NameTranslator } from './dialects/name-translator.ts'
import type { Report } from './doctor/report.ts'
import type { BodySchemas } from './formats/schemas/body-schemas.ts'
import type { YamlValue } from './formats/yaml/yaml-value.ts'
import type { InputOf, OptionTable } from './option.ts'
import type { RabbitmqLinks, UrlImport } from './rabbitmq-links.ts'
import type { Machine } from './reports/capacity/machine.ts'
import type { Problem } from './reports/problem.ts'
import type { ResourceType } from './resource-name.ts'
import type { StoreLocation, StoreTool } from './store-tool.ts'
import type { ApiSpec, McpToolSpec } from './verb-specs.ts'

/** The value of one cell in an admin command's output. */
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

/** One or several lines of output. A line break within a line is printed escaped, as it may come from a client. */
export type Lines = string | readonly string[]

/** Output in a file format, such as CSV. It is printed unescaped, unless standard output is a terminal. */
export class Verbatim {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }
}

/** Result of a verb: a table, the fields of one record, a text or the state of a check. */
export type Output = Result & {
  /** The error text of a partial failure that still produced a result. It is printed, and sets the exit code. */
  readonly failure?: string | undefined
}

type Result =
  | {
      readonly kind: 'table'
      readonly columns: readonly string[]
      readonly rows: readonly Row[]
      readonly note?: Lines
      /** The sentence to print if the table has no rows. Overrides the command's default sentence. */
      readonly empty?: string
      /** Display formats for columns that look different in a table than in JSON. */
      readonly shown?: Readonly<Record<string, ShownColumn>>
      /** Whether the cells are sentences. On a narrow terminal they are wrapped, not cut. */
      readonly isProse?: boolean
      /** Columns that are left out, in this order, until the table fits a terminal. */
      readonly spare?: readonly string[]
      /** The rows for `--json`, if they differ from the rows of the printed table. */
      readonly jsonRows?: readonly Row[]
      /** Extra fields that the API returns beside the rows, such as the cursor of the next page. */
      readonly record?: Row
    }
  | { readonly kind: 'record'; readonly record: Row }
  | { readonly kind: 'done'; readonly text: Lines; readonly record?: Row }
  | { readonly kind: 'check'; readonly state: CheckState; readonly text: string; readonly figures: Row }

/** The display format of a table column in human-readable output. */
export interface ShownColumn {
  readonly heading: string
  readonly text?: (value: Value) => string
}

/** States of Nagios plugins, in the order of their exit codes. */
export const checkStates = ['OK', 'WARNING', 'CRITICAL', 'UNKNOWN'] as const

export type CheckState = (typeof checkStates)[number]

export type Row = Readonly<Record<string, Value>>

/** The preview of what a command would do: a text, and figures for programs. */
export interface Preview {
  readonly text: string
  readonly record?: Row
}

/** Everything that a verb needs to run. */
export interface VerbContext {
  /** Access to the cluster. Not available in local commands, which use only files. */
  readonly cluster: Cluster
  readonly store: StoreTool
  readonly dialects: Dialects
  /** Loads the hooks with which protocol modules extend core commands such as `doctor`. */
  readonly modules: () => Promise<readonly ModuleTools[]>
  /** Translates `<topic>` and `<group>` options to stored names, and stored names in results back. */
  readonly spelling: NameTranslator
  /** Lazily loads the code that benchmarks this machine. Only available on the command line. */
  readonly machine?: (() => Promise<Machine>) | undefined
  /** Lazily loads the clients for importing from RabbitMQ. Only available on the command line. */
  readonly rabbitmq?: (() => Promise<RabbitmqLinks>) | undefined
  /** Loads the Avro and Protobuf schemas for decoding message bodies, if the operator has configured any. */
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
  /** Backpressure: resolves when the consumer of the output has read enough of the printed rows. */
  readonly whenRead?: (() => Promise<void>) | undefined
  /** Prints a result in place of the previous one. */
  redraw(output: Output): void
  /** Prints a hint for people on standard error, if that is a terminal. */
  notify(text: string): void
  /** Prints a warning on standard error, also in scripts. */
  warn(text: string): void
  /** Shows the progress of a long operation. `total` is Infinity if it is unknown. */
  progress(done: number, total: number, about: string): void
  /**
   * Reads a file.
   * @throws MqError notFound when it cannot be read
   */
  readFile(path: string): UserFile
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
   * Tests whether an address is reachable: opens a connection and closes it.
   * @param greeting bytes to send first. The server gets some seconds to respond or to close the connection
   * @throws MqError connectionLost, timeout
   */
  reach(to: Endpoint, greeting?: Buffer): Promise<void>
  /**
   * Connects to a second cluster with separate credentials. The command must close the client. CLI only.
   * @param name its NameServer addresses, or the name of a saved context
   */
  readonly connectSource?: (name: string) => Promise<Cluster>
  /** Connects to the cluster as another user. The command must close the client. CLI only. */
  readonly connectAs?: (other: Omit<Credentials, 'securityToken'>) => Promise<Client>
}

/** What a command needs to find and ask brokers. */
export type ClusterContext = Pick<VerbContext, 'cluster' | 'dialects' | 'warn'>

/** What a module adds to the commands of the core. A module exports it from `admin/tools.ts`, where the build finds it. */
export interface ModuleTools {
  /** Adds the module's problems to `cluster problems`. Called for each broker that responds. */
  problems?(cluster: Cluster, broker: BrokerAddress): Promise<Problem[]>
  /** Adds the module's checks to `doctor`. Called for each master. */
  checkMaster?(cluster: Cluster, broker: BrokerAddress, report: Report): Promise<void>
  /** Adds the module's cluster-wide checks to `doctor`. Called once, with the masters that respond. */
  checkCluster?(context: VerbContext, masters: readonly BrokerAddress[], report: Report): Promise<void>
  /** Loads the module's parts of the files of `export`, `diff` and `apply`. */
  fileParts?(): Promise<ModuleParts>
  /** Names the module's messages on a master, which `import` cannot copy to the master of the target. */
  uncopiedMessages?(
    cluster: Cluster,
    broker: BrokerAddress,
    target: { readonly cluster: Cluster; readonly broker: BrokerAddress },
  ): Promise<{ name: string; reason: string }[]>
  /** Loads what `tail`, `message send` and the `dlq` commands do for the module's resources. */
  readonly variants?: { readonly [Type in ResourceType]?: () => Promise<VerbVariants> }
  /** Adds the module's queues to `dlq summary`. Called for each master. */
  deadLetterQueues?(cluster: Cluster, broker: BrokerAddress): Promise<readonly DeadLetterQueue[]>
  /** Runs `import` for a source that is a URL. At most one module has this. */
  importFromUrl?(context: VerbContext, input: UrlImport): Promise<Output>
}

/** The parts of a cluster file that a module owns. `--prune` leaves a part alone that the file does not have. */
export interface ModuleParts<Key extends string = string> {
  readonly keys: readonly Key[]
  /** Returns the parts that have entries. @throws ClientError */
  fetch(
    context: ClusterContext,
    choice: BrokerChoice & {
      readonly skipUsers?: boolean
      /** Asks only for the entries that take rights away from these users. */
      readonly limitsOf?: ReadonlySet<string> | undefined
      /** Asks only for the entries that give rights to these users. */
      readonly grantsOf?: ReadonlySet<string> | undefined
    },
  ): Promise<Partial<Record<Key, object>>>
  /**
   * Returns the changes in the order in which they must be made. Called only if the file has one of the parts.
   * @throws MqError invalidParameter with the position in the file
   */
  plan(
    context: VerbContext,
    input: BrokerChoice & ApplyRules,
    parts: Readonly<Record<Key, YamlValue>>,
  ): Promise<ModuleChange[]>
}

/** What a command for topics or groups does for a resource of a module, such as `Queue:jobs`. */
export interface Variant {
  /** The options that apply. The others are refused. */
  readonly takes: readonly string[]
  /** @param name the resource's name without its prefix */
  run(context: VerbContext, name: string, input: Readonly<Record<string, unknown>>): Promise<Output>
}

/** The variants for one type of resource, by the words of their commands. */
export type VerbVariants = Readonly<Record<string, Variant>>

export interface DeadLetterQueue {
  readonly vhost: string
  readonly queue: string
  readonly deadLetters: number
}

/** The sub-command of RocketMQ's mqadmin for a verb, with the option for each of its flags. */
export interface MqadminAlias<Name extends PropertyKey = string> {
  readonly name: string
  /** Maps each flag (`short` or `short,long`) to an option name. A flag mapped to '' is accepted and ignored. */
  readonly flags: Readonly<Record<string, Name | ''>>
}

/** An admin command, shared by the command line, the REST API and the dashboard. */
export interface Verb {
  /** The command group, such as `topic`, `group` or `message`. Empty for top-level shortcuts. */
  readonly noun: string
  readonly name: string
  readonly about: string
  readonly options: OptionTable
  /** The names of the options that are given as positional arguments, in their order. */
  readonly positional: readonly string[]
  /** Returns the sentence to print if the result has no rows, such as "No producers are connected." */
  readonly empty?: (input: Readonly<Record<string, unknown>>) => string
  /** Name that the user types to confirm the verb. Undefined if it needs no confirmation. */
  readonly destroys?: (input: Readonly<Record<string, unknown>>) => string | undefined
  /** Sentence about what the verb will do, for the confirmation. Without it, a script's refusal has the question. */
  readonly effect?: (input: Readonly<Record<string, unknown>>) => string
  /** Describes what the command will do, with figures from the cluster, for the confirmation prompt. */
  readonly question?: (context: VerbContext, input: Readonly<Record<string, unknown>>) => Promise<Preview>
  /** Whether the command loses no data. The user then confirms with `y` instead of typing the name. */
  readonly isLossless: boolean
  /** Whether only a terminal asks for confirmation. Scripts need no `--yes` then. */
  readonly isSureInScripts: boolean
  /** The store folder that the verb works in. It is locked before the verb runs. */
  readonly opens?: (input: Readonly<Record<string, unknown>>) => StoreLocation
  /**
   * What the command requires of the server, and the alternative. Printed after an error in `needsCodes`. Undefined if
   * all brokers support the command.
   */
  readonly needs: string | undefined
  /** The error kinds that mean that the server does not support the command, so that the `needs` hint is printed. */
  readonly needsCodes: readonly ErrorKind[]
  /** Whether the command uses only local files, and no cluster. */
  readonly isLocal: boolean
  /** Whether these options let the command run without a cluster, although it normally needs one. */
  readonly worksOffline?: (input: Readonly<Record<string, unknown>>) => boolean
  /** How the HTTP API exposes the command. Undefined if it is for the command line only. */
  readonly api: ApiSpec | undefined
  /** How the command appears as an MCP tool; requires `api`. Undefined if it is not a tool. */
  readonly mcp: McpToolSpec | undefined
  readonly mqadmin: readonly MqadminAlias[]
  readonly run: (context: VerbContext, input: Readonly<Record<string, unknown>>) => Promise<Output>
}

/** Thrown when the topic, group or user to delete does not exist. Ends mqadmin with exit code 0. */
export class NothingDeletedError extends ClientError {}

/** Defines an admin command. The input types of its functions are inferred from its options. */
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
    /** The error kinds after which the hint on server requirements is printed. Default: only `notSupported`. */
    readonly needsCodes?: readonly ErrorKind[]
    readonly isLocal?: boolean
    readonly worksOffline?: (input: InputOf<Options>) => boolean
    readonly api?: ApiSpec
    readonly mcp?: McpToolSpec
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

/** Builds a table result. Default columns: those of the first row. */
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

/** Returns the names of a row's cells that tables show, that is, all except JSON-only cells. */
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

export type Done = Extract<Output, { kind: 'done' }>

export function done(text: Lines, fields?: Row): Done {
  return { kind: 'done', text, ...(fields && { record: fields }) }
}
