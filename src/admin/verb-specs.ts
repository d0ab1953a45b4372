/** Declares how the HTTP API exposes a command. Its route, access rules and OpenAPI entry are derived from this. */
export interface ApiSpec {
  readonly changes: boolean
  /** The names of the OpenAPI schemas for the command's result rows and result record. */
  readonly rows?: string
  readonly record?: string
  /** For a change without its own dry run: the read-only command whose output its preview shows. */
  readonly present?: PresentStateQuery
  /** The option with which the command changes the cluster. Without that option, the command only reads. */
  readonly changesWith?: string
  /** Options that API callers cannot use, such as file paths. */
  readonly without?: readonly string[]
  /** Options that are required in the API although optional on the command line, with their descriptions. */
  readonly required?: Readonly<Record<string, string>>
  /** The API description of the change, if the command's help text mentions features that the API lacks. */
  readonly does?: string
  /** Options that always have these values in API calls. */
  readonly fixed?: Readonly<Record<string, string>>
  /** Whether the command follows new messages until it is aborted or reaches `max`. */
  readonly isEndless?: boolean
}

/** A read-only command that shows the state before a change. It receives the options that it shares with the change. */
export interface PresentStateQuery {
  readonly words: string
  /** Maps this command's option names to the change's, where they differ. */
  readonly renamed?: Readonly<Record<string, string>>
  /** Filters the rows by this option: a row is kept if its cell of the same name equals the option's value. */
  readonly by?: string
}

/** Declares how a command appears as an MCP tool. Redundant commands get none, to save the model's context. */
export interface McpToolSpec {
  /** The tool description for the model: what the tool returns, when to use it, and what to do next. */
  readonly about: string
  /**
   * How a caller gets more rows. `skip`: by the number of rows already received. `cursor`: by the command's cursor.
   * `own`: by the command's own `skip` option. Default: no paging, as for a single record or a change.
   */
  readonly paging?: 'skip' | 'cursor' | 'own'
  /** Whether paging must not raise the command's own `max` option, because that option allows only small values. */
  readonly keepsMax?: boolean
  /** Sorts the rows: a higher rank comes first. Default: the command's own order. */
  readonly rank?: (row: Readonly<Record<string, unknown>>) => number
  /** Whether the result is one message, whose body can be read in parts. */
  readonly isMessage?: boolean
  /** Whether a change only adds something, and replaces nothing. */
  readonly onlyAdds?: boolean
  /** Whether this tool is listed before those without this flag, because agents should begin with it. */
  readonly isFirst?: boolean
}

type Rank = NonNullable<McpToolSpec['rank']>

export const byLag: Rank = ({ lag }) => Number(lag ?? 0)

export const newestFirst: Rank = ({ at }) => Date.parse(String(at))
