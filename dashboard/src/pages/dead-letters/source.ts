import type { Input } from '../../api/http.ts'

/** Where dead letters are: at a group, or in a queue of a virtual host. */
export interface Source {
  readonly name: string
  /** Undefined for a group. */
  readonly vhost?: string | undefined
}

/** The options by which the `dlq` commands name a source. */
export function inputOf({ name, vhost }: Source): Input {
  return vhost === undefined ? { group: name } : { group: `Queue:${name}`, vhost }
}
