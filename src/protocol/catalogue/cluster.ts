import type { Kind } from './entry.ts'

export type ClusterEntry = {
  readonly id: string
  /** The group whose leader decides changes. Writing another name hands the catalogue over. */
  readonly keeper: string
  /** The feature level that all groups support. */
  readonly level: number
}

/** Has one entry, with the empty key. */
export const CLUSTER: Kind<ClusterEntry> = {
  name: 'cluster',
  read: (fields) => ({
    id: fields.text('id'),
    keeper: fields.text('keeper'),
    level: fields.integer('level'),
  }),
}
