import { entryOf } from '../../store/segments/manifest.ts'
import type { Segment } from '../../store/segments/run.ts'
import type { HistoryEntry } from '../format/tier-manifest.ts'

export function hasDeletedRuns({ hasDeleted, named, runs }: Segment): boolean {
  return hasDeleted || runs.length < named.length
}

/**
 * Returns a segment's history entry, if it has an object key and runs. Omits the runs of deleted topics, because a new
 * replica may not know of the deletion.
 */
export function historyEntriesOf(
  segment: Segment,
  instead: Partial<Pick<Segment, 'hasDeleted' | 'object' | 'runs'>>,
): HistoryEntry[] {
  const { hasDeleted = hasDeletedRuns(segment), object = segment.object, runs = segment.runs } = instead
  if (object === undefined || runs.length === 0) return []
  return [{ ...entryOf(segment, runs, object), object, ...(hasDeleted && { hasDeleted }) }]
}
