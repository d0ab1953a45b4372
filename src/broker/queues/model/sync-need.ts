/** Whether a wait requires a sync. A number means yes, and is a mask of `QueueEngine.demand` bits to wait for too. */
export type SyncNeed = boolean | number
