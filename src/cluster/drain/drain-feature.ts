import type { WorkSlices } from '../../base/work-slices.ts'
import type { BrokerFeature } from '../../broker/tables/lifecycle/broker-feature.ts'
import type { Topic } from '../../broker/tables/metadata/topic-table.ts'
import type { Copies } from '../../protocol/catalogue/drain-orders.ts'
import type { WantedTopic } from '../../protocol/peer/copy-calls.ts'

/** A kind of message that keeps a drained group from being removed. */
export interface RemainsKind {
  /** Such as `dead letters`. */
  readonly what: string
  /** What the operator can do, without a full stop. */
  readonly advice: string
}

/** One search for what a drained group still has to deliver. */
export interface RemainsSearch {
  /** The topics that other groups copy from this one. */
  readonly feeds: readonly WantedTopic[]
  /** Long loops must pause when it is due. */
  readonly slices: WorkSlices
  /** Reports messages, unless their number is 0. */
  count(kind: RemainsKind, count: number, place: string): void
}

/** The hooks with which a feature takes part in the drain of its broker group. */
export interface DrainFeature extends BrokerFeature {
  /** Whether its clients depend on the order of a topic, which a drain would change. */
  isOrdered?(topic: string): boolean
  /** Returns the virtual hosts that cannot leave the group. */
  blockingVhosts?(): string[]
  /** Moves its state to other groups, once the group is drained. */
  vacate?(): Promise<void>
  /** Returns what it copies from or to another group. At most one feature has this hook. */
  copiesWith?(group: string): Copies
  /**
   * Counts what its own kind of consumer has not read in a topic.
   * @returns the consumer groups that it has counted
   */
  topicRemains?(topic: Topic, search: RemainsSearch): Promise<string[]> | undefined
  /** Returns sentences about messages that are not in their topics yet. It can be called twice in a search. */
  waitingRemains?(): Promise<string[]>
  /** Counts all else that it still has, or returns sentences about it. See `listed` and `counted`. */
  remains?(search: RemainsSearch): string[]
}
