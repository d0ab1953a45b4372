/** The parts of a broker that may lead a Raft group. */
export interface MaybeLeader {
  readonly replication: { committed?(): Promise<void> } | undefined
  readonly store: { readonly copyRule: { whenKept?(): Promise<void> } | undefined }
}

/**
 * Syncs the Raft journal, from which a member restores its tables. Commits in PAGE_CACHE mode do not sync it.
 * @returns undefined outside a Raft group. The promise never settles if the leadership ends
 */
export function syncRaftJournal({ replication, store }: MaybeLeader): Promise<void> | undefined {
  return replication?.committed?.().then(() => store.copyRule?.whenKept?.())
}
