import type { QueueMessage } from './queue-message.ts'

/** How the engine treats the messages of a queue. Queues with equal rules should share the object. */
export interface QueueRules {
  /** The queue's message TTL. Call `QueueEngine.keepTtls` before changing it. */
  readonly ttlMs: number
  /** If false, messages never expire, even if they have their own time to live. */
  readonly expires?: boolean
  /** Whether this message is exempt from expiry once it may have been delivered. */
  keepsDelivered?(message: QueueMessage): boolean
  /** The queue is deleted after this time without a consumer, a `getOne` or a `touch`. */
  readonly unusedMsMax: number
  /** Whether unacknowledged messages also keep the queue from being deleted as unused. */
  readonly isUsedWhileHeld?: boolean
  /** Limits on the number of ready messages, and on the total size of their bodies. */
  readonly countMax: number
  readonly bytesMax: number
  readonly overflow: 'dropOldest' | 'refuse' | 'refuseAsDeadLetter'
  /** Whether a queue that refuses overflow still accepts the one message that exceeds its limit. */
  readonly mayOvershoot: boolean
  /** Maps a message's priority to the level of its list, 0 to 255. Higher levels are delivered first. */
  levelOf(priority: number, lacksPriority?: boolean): number
  /** Whether messages are delivered in arrival order, regardless of their priority. */
  readonly ignoresPriority?: boolean
  /** Whether the queue's delivery order also applies to JMS consumers, which otherwise get arrival order. */
  readonly hasOwnOrder?: boolean
  /** After this many consecutive higher-priority deliveries, a waiting lower-priority message is delivered. */
  readonly overtakesMax: number
  /** Whether a waiting consumer gets new messages in arrival order, even if they were committed together. */
  readonly servesOnArrival?: boolean
  /** Whether only one consumer gets messages: the oldest one, or the oldest one with the highest priority. */
  readonly singleConsumer: 'oldest' | 'highest' | undefined
  /** Whether the queue counts how often each message was returned (`Delivery.returnCount`). */
  readonly countsReturns: boolean
  /** Whether only returns that raise the return count flag a redelivery. Needs `countsReturns`; must never change. */
  readonly flagsOnlyReturns?: boolean
  /** A message that is returned more often is dead-lettered or dropped. Requires `countsReturns`. */
  readonly returnsMax: number
  /** Whether the queue's limit of returns per message overrides the default limit of JMS consumers. */
  readonly hasOwnReturnsMax?: boolean
  /** Whether a requeued message waits behind the others, so that it cannot block them. */
  readonly requeuesAtBack?: boolean
  /** Whether discarded messages are passed to `QueueOwner.deadLetter`. */
  readonly hasDeadLetters: boolean
  /** Whether this expired message is passed to `QueueOwner.deadLetter` even without `hasDeadLetters`. */
  reportsExpired?(message: QueueMessage): boolean
}

export const DEFAULT_QUEUE_RULES: QueueRules = {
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

export type DeadLetterReason = 'rejected' | 'expired' | 'overflow' | 'returned'

/** Why a message became a dead letter. */
export interface DeadLetterInfo {
  readonly reason: DeadLetterReason
  /** The reason given by the consumer that rejected the message. */
  readonly cause?: string | undefined
}
