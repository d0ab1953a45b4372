import type { QueueMessage } from './queue-message.ts'
import type { QueueRules } from './queue-rules.ts'

/** A request that names more deliveries settles them with `QueueEngine.inSlices`. */
export const FEW_DELIVERIES = 512

/** A message that a consumer holds. Only the first outcome counts, and none does after its queue has ended. */
export interface Delivery {
  /** Whether a consumer may have had it before. */
  readonly isRedelivered: boolean
  /** See `QueueRules.countsReturns`. */
  readonly returnCount: number
  ack(): void
  /** Returns it to its place in the queue. @param isFlagged sets `isRedelivered` despite `flagsOnlyReturns` */
  release(isCounted: boolean, isFlagged?: boolean): void
  /** A counted release that the client has asked for. See `QueueRules.requeuesAtBack`. */
  requeue(): void
  /** Makes it a dead letter. @param cause the client's reason */
  reject(cause?: string): void
}

/** How often consumers may have had a message. It changes only at a release. */
export function redeliveriesOf(returnCount: number, isRedelivered: boolean): number {
  return returnCount || Number(isRedelivered)
}

/** The protocol's side of a consumer. Its methods must not throw, and are never called within `subscribe`. */
export interface Receiver {
  /** A consumer gets messages only while those with a higher priority have no credit. */
  readonly priority: number
  /** How many messages it takes now. It must be 0 while its socket is full. */
  readonly credit: number
  /** While a queue has such consumers, only one of them gets messages. */
  readonly isExclusive?: boolean
  /**
   * Set for a consumer with the habits of JMS. What it gives up goes to `QueueOwner.deadLetter` in each queue. This limit
   * applies unless the queue `hasOwnReturnsMax`, and it gets the order of arrival unless the queue `hasOwnOrder`.
   */
  readonly jmsDefaults?: Pick<QueueRules, 'returnsMax'> | undefined
  /** Other messages stay ready for other consumers. The result depends only on the arguments: see `redeliveriesOf`. */
  readonly accepts?: ((message: QueueMessage, redeliveries: number) => boolean) | undefined
  /**
   * The hash of a group, which stays with one consumer. 0: none. Negative: the last message of that group.
   * The result is the same for all consumers.
   */
  groupOf?(message: QueueMessage): number
  /** May settle the delivery at once. The receiver must settle each one, also after `cancel`. */
  deliver(message: QueueMessage, delivery: Delivery): void
  /** Called when the queue was deleted. */
  cancelled(): void
}

export interface Subscription {
  /** False while it waits behind the single consumer of its queue. */
  readonly isActive: boolean
  /** Call this when the credit may have risen from 0. It is cheap. */
  resume(): void
  /**
   * Calls back once, and not within this call, when the queue has no message for it, not even one that was published
   * just before. That may not happen while it has no credit. A later call replaces this one.
   */
  whenDry?(callback: () => void): void
  cancel(): void
}

/** Asks for one message. Exactly one method is called, and never within `take`. */
export interface Taker extends Pick<Receiver, 'deliver'> {
  empty(): void
}
