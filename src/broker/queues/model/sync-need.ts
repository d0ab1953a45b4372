/** Whether a wait includes a sync. With `demanded`, it also depends on each `QueueEngine.demand` that is not decided. */
export type SyncNeed = boolean | 'demanded'
