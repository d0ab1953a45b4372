import type { RetryOwner } from '../../../protocol/model/retry-owner.ts'
import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'
import type { BrokerFeature } from '../../tables/lifecycle/broker-feature.ts'
import type { GroupTopicState } from './consumer-offsets.ts'

/**
 * Delivered but unacknowledged messages that the group's offset has already passed, such as RocketMQ's pops. Reports,
 * drains and deletions must count them.
 */
export interface InFlightMessages {
  /** Whether a group is configured to consume a topic by pops instead of pulls. */
  isPopping(group: string, topic: string): boolean
  /** Whether the group has recently popped from the topic. */
  hasPopped(group: string, topic: string): boolean
  heldCount(offsets: GroupTopicState, queueId: number): number
  /** Number of unacknowledged messages of ordered pops. The group's offset has not passed these. */
  orderedCount(group: string, queue: TopicQueue, nowMs: number): number
  /** Returns when the oldest unacknowledged message of a queue was popped. */
  heldSinceMs(offsets: GroupTopicState, queueId: number): number | undefined
  /** Calls `add` for each connection that holds unacknowledged messages of a queue. */
  forEachHeld(
    offsets: GroupTopicState,
    queueId: number,
    add: (connectionId: number, count: number, sinceMs: number) => void,
  ): void
  /** Whether deleting a retry topic could lose messages of an owner other than the given one. */
  isNeededByOthers(retryTopic: string, owner: RetryOwner): boolean
  /** Releases the in-flight messages of a retry owner (a group and topic), and skips its retries. */
  drop(owner: RetryOwner): void
}

/** A broker feature that may have in-flight messages. At most one feature of a broker has them. */
export interface InFlightFeature extends BrokerFeature {
  readonly inFlight?: InFlightMessages
}

const NO_IN_FLIGHT_MESSAGES: InFlightMessages = {
  isPopping: () => false,
  hasPopped: () => false,
  heldCount: () => 0,
  orderedCount: () => 0,
  heldSinceMs: () => undefined,
  forEachHeld: () => undefined,
  isNeededByOthers: () => false,
  drop: () => undefined,
}

export function inFlightOf(features: readonly InFlightFeature[]): InFlightMessages {
  return features.find(({ inFlight }) => inFlight)?.inFlight ?? NO_IN_FLIGHT_MESSAGES
}
