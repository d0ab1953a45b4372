/** The result of importing RabbitMQ definitions, which the management API returns to the CLI. */
export interface DefinitionsReport {
  /** The number of items per section that now exist as the file defines them. */
  readonly taken: Record<string, number>
  readonly problems: DefinitionProblem[]
}

export interface DefinitionProblem {
  /** The affected item, such as `queue 'orders' in vhost '/'`. */
  readonly item: string
  readonly reason: string
  /** If false, the item was imported and this is only a warning. */
  readonly isFailure: boolean
  /** Set on a summary entry: the number of further problems in the section that are not listed. */
  readonly count?: number
}

/** A report lists at most this many failures, and this many warnings, per section. */
export const LISTED_PROBLEMS_MAX = 100

export function problemCountOf(problems: readonly DefinitionProblem[]): number {
  return problems.reduce((sum, { count = 1 }) => sum + count, 0)
}

export function itemTitle(kind: string, name: string, vhost?: string): string {
  return `${kind} '${name}'${vhost === undefined ? '' : ` in vhost '${vhost}'`}`
}
