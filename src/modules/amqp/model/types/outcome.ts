import type { SyncNeed } from '../../../../broker/queues/model/sync-need.ts'

/** Publish outcome flag: the message had a destination. */
export const ROUTED = 1

/** Publish outcome flag: a full queue has refused the message. Its other queues have it. */
export const REFUSED = 2

/** Publish outcome flag: the message went to a quorum queue, so its confirm must wait for a sync. */
export const NEEDS_SYNC = 4

/** The bit position in a publish outcome at which the topics' replication and sync requirements begin. */
export const DEMAND_SHIFT = 3

/** Returns what a confirm must wait for. @param outcome the ORed flags of all messages in the confirm */
export function syncNeedOf(outcome: number): SyncNeed {
  return outcome >> DEMAND_SHIFT || (outcome & NEEDS_SYNC) !== 0
}
