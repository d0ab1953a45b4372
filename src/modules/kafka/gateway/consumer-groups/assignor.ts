import type { Partitions } from './partition-sets.ts'

export interface AssignedTopic {
  /** The stored name. */
  readonly name: string
  readonly id: string
  readonly count: number
}

export interface Subscriber {
  readonly id: string
  readonly declared: { readonly instanceId: string | null; readonly topics: readonly string[] }
  /** Its last result. No partition is in two targets. */
  readonly target: Partitions
}

/**
 * Gives each partition to one subscriber of its topic.
 * @param topics those that exist, by name
 * @returns the partitions of each member, in the order of `members`
 */
export type Assignor = (
  members: readonly Subscriber[],
  topics: ReadonlyMap<string, AssignedTopic>,
) => Partitions[]
