/** How the HTTP API offers a command. Its route, its rules and its part of the OpenAPI document follow from this. */
export interface ApiTerms {
  readonly changes: boolean
  /** The names of the shapes of its rows and of its record, also in its own preview. */
  readonly rows?: string
  readonly record?: string
  /** For a change whose preview is only a text. */
  readonly present?: PresentReading
  /** The verb only reads unless this option is given. */
  readonly changesWith?: string
  /** Options that callers cannot give, such as those with files. */
  readonly without?: readonly string[]
  /** Options that callers must give, although a terminal can do without, with their descriptions. */
  readonly required?: Readonly<Record<string, string>>
  /** What the change does, if the help of the verb names more than callers can do. */
  readonly does?: string
  /** Options that always have this value. */
  readonly fixed?: Readonly<Record<string, string>>
  /** Whether it follows new messages until it is aborted, unless `max` ends it. */
  readonly isEndless?: boolean
}

/** A verb that reads what a change is about. It gets the options of the change that it has too. */
export interface PresentReading {
  readonly words: string
  /** Names of its options, with those of the change, where they differ. */
  readonly renamed?: Readonly<Record<string, string>>
  /** Keeps only the rows that have the value of this option. */
  readonly by?: string
}

/** How a command appears as a tool of MCP. Each tool costs a model's attention, so commands that repeat others have none. */
export interface ToolTerms {
  /** For a model that chooses between tools: what it returns, when to use it, and what to do next. */
  readonly about: string
  /**
   * How a caller gets more rows. `skip`: by the number of rows that it has. `cursor`: by the verb's own cursor.
   * `own`: by the verb's own `skip`. Default: the result is not a list, or is that of a change.
   */
  readonly paging?: 'skip' | 'cursor' | 'own'
  /** The verb's own `max` has a small limit, so it keeps its default. */
  readonly keepsMax?: boolean
  /** Rows with a higher rank come first. Default: the order of the verb. */
  readonly rank?: (row: Readonly<Record<string, unknown>>) => number
  /** Whether the result is one message, whose body can be read in parts. */
  readonly isMessage?: boolean
  /** Whether a change only adds something, and replaces nothing. */
  readonly onlyAdds?: boolean
  /** Whether the list of tools begins with it. */
  readonly isFirst?: boolean
}

type Rank = NonNullable<ToolTerms['rank']>

export const byLag: Rank = ({ lag }) => Number(lag ?? 0)

export const newestFirst: Rank = ({ at }) => Date.parse(String(at))
