import type { DeadLetterReason } from './queue-rules.ts'

/** The message counts of one queue. Byte counts cover only the bodies. */
export interface QueueStatus {
  readonly ready: number
  readonly readyBytes: number
  /** Number of unacknowledged messages, including dead letters that could not be published yet. */
  readonly unacked: number
  readonly unackedBytes: number
  /** Number of unacknowledged messages that stay in the queue because their dead letters were refused. */
  readonly deadLettersHeld: number
  readonly consumers: number
  /** Number of messages published since this broker began to serve. */
  readonly published: number
  readonly delivered: number
  readonly acked: number
}

/** Message counters of all queues since the broker was opened. A message counts once for each of its queues. */
export class QueueTotals {
  published = 0
  delivered = 0
  /** The parts of `published` and `delivered` that belong to virtual hosts. */
  publishedInVhosts = 0
  deliveredInVhosts = 0
  redelivered = 0
  acked = 0
  /** Messages refused by a full queue. */
  refused = 0
  /** Dead letters and due delayed messages that were dropped because they had no destination. */
  unroutable = 0
  /** Messages lost because their records were damaged. */
  lost = 0
  readonly deaths: Record<DeadLetterReason, number> = { rejected: 0, expired: 0, overflow: 0, returned: 0 }
}
