// Compaction keeps its state in the notes of runs, so that state and records change in one commit.
//
//     clean          no other clean run has a key of this one
//     clean <ms>     the same, but it may have tombstones. Their older values were removed at this store time
//
// A run without a note is dirty, as are all runs after it. So a copy from another replica is compacted again.
import type { Run } from '../../../store/segments/run.ts'

const CLEAN = 'clean'

/** @param aloneMs undefined for a run without tombstones */
export function cleanNote(aloneMs: number | undefined): string {
  return aloneMs === undefined ? CLEAN : `${CLEAN} ${aloneMs}`
}

/** The time in the note of a clean run. */
export function aloneMsOf({ note }: Run): number | undefined {
  return note === CLEAN ? undefined : Number(note.slice(CLEAN.length))
}

/** The clean ones among the runs of a queue. */
export function cleanRunsOf(runs: readonly Run[]): readonly Run[] {
  const firstDirty = runs.findIndex(({ note }) => !note.startsWith(CLEAN))
  return firstDirty < 0 ? runs : runs.slice(0, firstDirty)
}
