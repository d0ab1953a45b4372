import type { SyncNeed } from '../../../../broker/queues/model/sync-need.ts'

/** A bit of the outcome of a publish: the message had a destination. */
export const ROUTED = 1

/** A full queue did not take the message. Its other queues did. */
export const REFUSED = 2

/** The message went to a quorum queue, so its confirmation must wait for a sync. */
export const NEEDS_SYNC = 4

/** The higher bits are those from `QueueEngine.demand`, which the settings of a topic can cause. */
export const DEMAND_SHIFT = 3

/** @param outcome the bits of all messages that are confirmed together */
export function syncNeedOf(outcome: number): SyncNeed {
  return outcome >> DEMAND_SHIFT || (outcome & NEEDS_SYNC) !== 0
}
