/** Whether to wait for a disk sync. A number means yes, and is a bit mask of further durability requirements. */
export type SyncNeed = boolean | number
