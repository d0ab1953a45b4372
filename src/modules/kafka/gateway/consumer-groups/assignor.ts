import type { Partitions } from './partition-sets.ts'

export interface AssignedTopic {
  /** The topic's stored (internal) name. */
  readonly name: string
  readonly id: string
  readonly count: number
}

export interface Subscriber {
  readonly id: string
  readonly declared: { readonly instanceId: string | null; readonly topics: readonly string[] }
  /** The member's target assignment from the assignor's last run. No partition is in two targets. */
  readonly target: Partitions
}

/**
 * Assigns each partition to one subscriber of its topic.
 * @param topics the subscribed topics that exist, by name
 * @returns the partitions of each member, in the order of `members`
 */
export type Assignor = (
  members: readonly Subscriber[],
  topics: ReadonlyMap<string, AssignedTopic>,
) => Partitions[]
