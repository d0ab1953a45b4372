import type { Table } from './table.ts'

/** The kinds of entries that `ternmq export` and `apply` exchange with a broker, in an order in which they can be made. */
export const ENTRY_KINDS = [
  'vhost',
  'policy',
  'operator policy',
  'exchange',
  'queue',
  'binding',
  // Before the permissions, because a user without topic permissions may use all routing keys.
  'topic permission',
  'permission',
  'tags',
] as const

export type EntryKind = (typeof ENTRY_KINDS)[number]

export interface DefinitionEntry {
  readonly kind: EntryKind
  /** Empty for the tags of a user. */
  readonly vhost: string
  /** For permissions and tags, that of the user. Empty for a virtual host or a binding. */
  readonly name: string
  /** The fields as in RabbitMQ's definitions. */
  readonly fields: Table
  /** How many messages a queue has. */
  readonly messages?: number
  /** Whether a queue is a stream whose messages no other protocol can read. */
  readonly hasPrivateTopic?: boolean
}
