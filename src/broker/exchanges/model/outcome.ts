import type { SyncNeed } from '../../queues/model/sync-need.ts'

/** A bit of the outcome of a publish: the message had a destination. */
export const ROUTED = 1

/** A full queue did not take the message. Its other queues did. */
export const REFUSED = 2

/** The message went to a quorum queue, so its confirmation must wait for a sync. */
export const NEEDS_SYNC = 4

/** The message went to a topic whose settings have caused a `QueueEngine.demand`. */
export const HAS_DEMAND = 8

/** @param outcome the bits of all messages that are confirmed together */
export function syncNeedOf(outcome: number): SyncNeed {
  return outcome & HAS_DEMAND ? 'demanded' : (outcome & NEEDS_SYNC) !== 0
}
