/** What an import of RabbitMQ's definitions has done. The management API sends it to the command line. */
export interface DefinitionsReport {
  /** The number of items that the broker has now as they were given, by section. */
  readonly taken: Record<string, number>
  readonly problems: DefinitionProblem[]
}

export interface DefinitionProblem {
  /** Such as `queue 'orders' in vhost '/'`. */
  readonly item: string
  readonly reason: string
  /** False: the item was taken, and this is a warning. */
  readonly isFailure: boolean
  /** Set if it stands for so many problems of one section that are not listed. */
  readonly count?: number
}

/** A report lists so many failures, and so many warnings, of each section. */
export const LISTED_PROBLEMS_MAX = 100

export function problemCountOf(problems: readonly DefinitionProblem[]): number {
  return problems.reduce((sum, { count = 1 }) => sum + count, 0)
}

export function itemTitle(kind: string, name: string, vhost?: string): string {
  return `${kind} '${name}'${vhost === undefined ? '' : ` in vhost '${vhost}'`}`
}
