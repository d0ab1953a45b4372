import type { RetryOwner } from '../../../protocol/model/retry-owner.ts'
import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'
import type { BrokerFeature } from '../../tables/lifecycle/broker-feature.ts'
import type { GroupTopicState } from './consumer-offsets.ts'

/**
 * Messages that consumers hold although the offset of their group has moved past them, such as RocketMQ's pops. Reports,
 * drains and deletions must count them.
 */
export interface InFlightMessages {
  /** Whether the members of a group take the messages of a topic in this way. */
  isPopping(group: string, topic: string): boolean
  /** Whether the group has done so lately. */
  hasPopped(group: string, topic: string): boolean
  heldCount(offsets: GroupTopicState, queueId: number): number
  /** Messages that are held in order. The offset has not moved past these. */
  orderedCount(group: string, queue: TopicQueue, nowMs: number): number
  /** Returns when the oldest message of `heldCount` was taken. */
  heldSinceMs(offsets: GroupTopicState, queueId: number): number | undefined
  /** Reports the messages of a queue by the connection that holds them. */
  forEachHeld(
    offsets: GroupTopicState,
    queueId: number,
    add: (connectionId: number, count: number, sinceMs: number) => void,
  ): void
  /** Whether the deletion of a retry topic could take messages from another owner than this one. */
  isNeededByOthers(retryTopic: string, owner: RetryOwner): boolean
  /** Releases what an owner holds, and skips its retries. */
  drop(owner: RetryOwner): void
}

/** At most one feature of a broker has such messages. */
export interface InFlightFeature extends BrokerFeature {
  readonly inFlight?: InFlightMessages
}

const NONE: InFlightMessages = {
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
  return features.find(({ inFlight }) => inFlight)?.inFlight ?? NONE
}
