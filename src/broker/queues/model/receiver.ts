import type { QueueMessage } from './queue-message.ts'
import type { QueueRules } from './queue-rules.ts'
import type { Unacked } from './unacked-watch.ts'

/** A request that settles more deliveries than this does so with `QueueEngine.runInSlices`. */
export const UNSLICED_DELIVERIES_MAX = 512

/** The selector of a consumer that may get no message for now. A stream waits for it, and skips nothing. */
export const NOTHING = (): boolean => false

/** An unacknowledged message at a consumer. Only the first outcome counts, and none after its queue has ended. */
export interface Delivery {
  /** Whether the message may have been delivered before. */
  readonly isRedelivered: boolean
  /** How often the message was returned to the queue, if `QueueRules.countsReturns` is set. */
  readonly returnCount: number
  ack(): void
  /** Returns the message to its place in the queue. @param isFlagged forces the redelivered flag even if not counted */
  release(isCounted: boolean, isFlagged?: boolean): void
  /** Returns the message at the client's request, which raises its return count. Some queues put it at the back. */
  requeue(): void
  /** Makes the message a dead letter. @param cause the client's reason */
  reject(cause?: string): void
}

/** How often a message may have been delivered before. The value changes only when the message is released. */
export function redeliveriesOf(returnCount: number, isRedelivered: boolean): number {
  return returnCount || Number(isRedelivered)
}

/** The protocol's side of a consumer. Its methods must not throw, and are never called within `subscribe`. */
export interface Receiver {
  /** A consumer gets messages only while those with a higher priority have no credit. */
  readonly priority: number
  /** How many more messages the consumer accepts now. It must be 0 while its socket is full. */
  readonly credit: number
  /** While a queue has exclusive consumers, only one of them gets messages. */
  readonly isExclusive?: boolean
  /**
   * Set for a consumer with JMS semantics: arrival order and a limit of returns per message, unless the queue has its
   * own rules for these. Messages beyond that limit always go to `QueueOwner.deadLetter`.
   */
  readonly jmsDefaults?: Pick<QueueRules, 'returnsMax'> | undefined
  /** The consumer's selector. Messages that it rejects stay ready for others. Call `rescan` if it gets wider. */
  readonly accepts?: ((message: QueueMessage, redeliveries: number) => boolean) | undefined
  /**
   * Returns the hash of the message group, whose messages all go to one consumer. 0: no group. Negative: the group's
   * last message. The result must be the same for all consumers.
   */
  groupOf?(message: QueueMessage): number
  /** Delivers a message. The receiver must settle each delivery, even after `cancel`, and may do so at once. */
  deliver(message: QueueMessage, delivery: Delivery): void
  /** Called when the queue was deleted. */
  cancelled(): void
}

export interface Subscription {
  /** False while the consumer is on standby behind its queue's single active consumer. */
  readonly isActive: boolean
  /** Missing if the consumer's deliveries block nobody, as for a browser or a stream. */
  unacked?(): Unacked | undefined
  /** Call this when the credit may have risen from 0. It is cheap. */
  resume(): void
  /**
   * Calls back once, asynchronously, when the queue has no message left for the receiver, not even one that was just
   * published. That may not happen while it has no credit. A later call replaces the callback.
   */
  whenDrained?(callback: () => void): void
  /** Offers the receiver the ready messages that it has rejected once more. */
  rescan?(): void
  cancel(): void
}

/** A request for a single message, like AMQP's basic.get. Exactly one method is called, never within `getOne`. */
export interface GetRequest extends Pick<Receiver, 'accepts' | 'deliver'> {
  empty(): void
}
