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
}

export function itemTitle(kind: string, name: string, vhost?: string): string {
  return `${kind} '${name}'${vhost === undefined ? '' : ` in vhost '${vhost}'`}`
}
