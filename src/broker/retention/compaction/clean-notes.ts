// Compaction keeps its state in the `note` field of runs, so that state and records change in one commit.
//
//     clean          no other clean run has a key of this one
//     clean <ms>     the same, but it may have tombstones. Their older values were removed at this store time
//
// A run without a note is dirty, as are all runs after it. So a copy from another replica is compacted again.
import type { Run } from '../../../store/segments/run.ts'

const CLEAN_PREFIX = 'clean'

/** Builds a compacted run's `note`. @param aloneMs when its tombstones began to expire; undefined if it has none */
export function compactedRunAnnotation(aloneMs: number | undefined): string {
  return aloneMs === undefined ? CLEAN_PREFIX : `${CLEAN_PREFIX} ${aloneMs}`
}

/** The store time at which a compacted run's tombstones began to expire; undefined if it has none. */
export function tombstonesSinceMsOf({ note }: Run): number | undefined {
  return note === CLEAN_PREFIX ? undefined : Number(note.slice(CLEAN_PREFIX.length))
}

/** Returns the leading runs of a queue that are already compacted. */
export function cleanRunsOf(runs: readonly Run[]): readonly Run[] {
  const firstDirty = runs.findIndex(({ note }) => !note.startsWith(CLEAN_PREFIX))
  return firstDirty < 0 ? runs : runs.slice(0, firstDirty)
}
