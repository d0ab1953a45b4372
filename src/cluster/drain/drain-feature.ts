import type { WorkSlices } from '../../base/work-slices.ts'
import type { BrokerFeature } from '../../broker/tables/lifecycle/broker-feature.ts'
import type { Topic } from '../../broker/tables/metadata/topic-table.ts'
import type { CopyProgress } from '../../protocol/catalogue/drain-calls.ts'
import type { WantedTopic } from '../../protocol/peer/copy-calls.ts'

/** A kind of leftover message that prevents the removal of a drained group. */
export interface RemainsKind {
  /** The kind's name in reports, such as `dead letters`. */
  readonly what: string
  /** What the operator can do, without a full stop. */
  readonly advice: string
}

/** One search for the messages that a drained group still has to deliver. */
export interface RemainsSearch {
  /** The topics that other broker groups read from this group through bridge feeds. */
  readonly feeds: readonly WantedTopic[]
  /** Time slicing: long loops must pause when a slice is over. */
  readonly slices: WorkSlices
  /** Reports a number of leftover messages, unless it is 0. */
  count(kind: RemainsKind, count: number, place: string): void
}

/** The hooks with which a feature takes part in the drain of its broker group. */
export interface DrainFeature extends BrokerFeature {
  /** Whether the feature's clients depend on a topic's message order, which a drain would change. */
  isOrdered?(topic: string): boolean
  /** Returns the virtual hosts that cannot leave the group. */
  blockingVhosts?(): string[]
  /** Moves the feature's state to other groups, once this group is drained. */
  vacate?(): Promise<void>
  /** Returns the progress of copying messages from or to another group. At most one feature has this hook. */
  copiesWith?(group: string): CopyProgress
  /**
   * Counts the messages in a topic that the feature's own consumers have not read.
   * @returns the consumer groups that it has counted
   */
  topicRemains?(topic: Topic, search: RemainsSearch): Promise<string[]> | undefined
  /** Describes the messages that are not in their topics yet, such as delayed ones. One search may call it twice. */
  waitingRemains?(): Promise<string[]>
  /** Counts or describes all other messages that the feature still holds. */
  remains?(search: RemainsSearch): string[]
}
