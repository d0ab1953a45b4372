import type { DeathReason } from './queue-rules.ts'

/** Bytes are those of bodies. */
export interface QueueStatus {
  readonly ready: number
  readonly readyBytes: number
  /** Includes the dead letters that could not be published yet. */
  readonly unacked: number
  readonly unackedBytes: number
  /** The part of `unacked` whose dead letters were refused. */
  readonly deadLettersHeld: number
  readonly consumers: number
  /** Since this broker began to serve. */
  readonly published: number
  readonly delivered: number
  readonly acked: number
}

/** Messages of all queues since the broker was opened. One that goes to several queues counts for each. */
export class QueueTotals {
  published = 0
  delivered = 0
  redelivered = 0
  acked = 0
  /** By a full queue. */
  refused = 0
  /** Dead letters and due messages that were dropped without a destination. */
  unroutable = 0
  /** Their records were damaged. */
  lost = 0
  readonly deaths: Record<DeathReason, number> = { rejected: 0, expired: 0, overflow: 0, returned: 0 }
}
