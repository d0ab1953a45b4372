import type { QueueMessage } from './queue-message.ts'

/** How the engine treats the messages of a queue. Queues with equal rules should share the object. */
export interface QueueRules {
  /** See `QueueEngine.keepTtls` for a change. */
  readonly ttlMs: number
  /** False: no time to live applies, not even that of a message. */
  readonly expires?: boolean
  /** Whether a message no longer expires once it may have been delivered. */
  keepsDelivered?(message: QueueMessage): boolean
  /** The queue is deleted after this time without a consumer, a `take` or a `touch`. */
  readonly unusedMsMax: number
  /** Whether an unacknowledged message counts as a use too. */
  readonly isUsedWhileHeld?: boolean
  /** Limits of the ready messages, and of their bodies. */
  readonly countMax: number
  readonly bytesMax: number
  readonly overflow: 'dropOldest' | 'refuse' | 'refuseAsDeadLetter'
  /** Whether a queue that refuses still takes the message that exceeds its limit. */
  readonly mayOvershoot: boolean
  /** Maps the priority of a message to a list, 0 to 255. Higher lists are delivered first. */
  levelOf(priority: number, lacksPriority?: boolean): number
  /** Whether all lists deliver in the order of arrival instead. */
  readonly ignoresPriority?: boolean
  /** See `Receiver.jmsDefaults`. */
  readonly hasOwnOrder?: boolean
  /** After so many messages of a higher list, a waiting lower list delivers one. */
  readonly overtakesMax: number
  /** Whether a waiting consumer gets new messages in the order of their arrival, also those of one commit. */
  readonly servesOnArrival?: boolean
  /** Whether only one consumer gets messages: the oldest one, or the oldest one with the highest priority. */
  readonly singleConsumer: 'oldest' | 'highest' | undefined
  /** Whether `Delivery.returnCount` is kept. */
  readonly countsReturns: boolean
  /** Whether a release that is not counted leaves `isRedelivered` as it is. Requires `countsReturns`, and never changes. */
  readonly flagsOnlyReturns?: boolean
  /** A message dies when it returns more often. Requires `countsReturns`. */
  readonly returnsMax: number
  /** See `Receiver.jmsDefaults`. */
  readonly hasOwnReturnsMax?: boolean
  /** Whether a requeued message waits behind the others, so that it cannot block them. */
  readonly requeuesAtBack?: boolean
  /** Whether messages that die are passed to `QueueOwner.deadLetter`. */
  readonly hasDeadLetters: boolean
  /** Whether that holds in any case for this message, which has expired. */
  reportsExpired?(message: QueueMessage): boolean
}

export const PLAIN_RULES: QueueRules = {
  ttlMs: Number.POSITIVE_INFINITY,
  unusedMsMax: Number.POSITIVE_INFINITY,
  countMax: Number.POSITIVE_INFINITY,
  bytesMax: Number.POSITIVE_INFINITY,
  overflow: 'dropOldest',
  mayOvershoot: false,
  levelOf: () => 0,
  overtakesMax: Number.POSITIVE_INFINITY,
  singleConsumer: undefined,
  countsReturns: false,
  returnsMax: Number.POSITIVE_INFINITY,
  hasDeadLetters: false,
}

export type DeathReason = 'rejected' | 'expired' | 'overflow' | 'returned'

/** Why a message has died. */
export interface DeathFacts {
  readonly reason: DeathReason
  /** The text of the consumer that has rejected it. */
  readonly cause?: string | undefined
}
