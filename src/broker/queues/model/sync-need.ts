/** Whether a wait needs a sync. A number does, and also waits for demands: it has the bits from `QueueEngine.demand`. */
export type SyncNeed = boolean | number
