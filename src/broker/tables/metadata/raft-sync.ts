/** The parts of a broker that may lead a Raft group. */
export interface MaybeLeader {
  readonly replication: { committed?(): Promise<void> } | undefined
  readonly store: { readonly copyRule: { whenKept?(): Promise<void> } | undefined }
}

/**
 * A Raft member restores its tables from its Raft journal, which a commit with PAGE_CACHE does not sync.
 * @returns undefined outside a Raft group. The promise stays open if the leadership ends
 */
export function syncRaftJournal({ replication, store }: MaybeLeader): Promise<void> | undefined {
  return replication?.committed?.().then(() => store.copyRule?.whenKept?.())
}
