import { entryOf } from '../../store/segments/manifest.ts'
import type { Segment } from '../../store/segments/run.ts'
import type { HistoryEntry } from '../format/tier-manifest.ts'

export function hasDeletedIn({ hasDeleted, named, runs }: Segment): boolean {
  return hasDeleted || runs.length < named.length
}

/** The entry of a segment, if it has a key and runs. It lacks those of deleted topics, of which a new replica may not know. */
export function historyOf(
  segment: Segment,
  instead: Partial<Pick<Segment, 'hasDeleted' | 'object' | 'runs'>>,
): HistoryEntry[] {
  const { hasDeleted = hasDeletedIn(segment), object = segment.object, runs = segment.runs } = instead
  if (object === undefined || runs.length === 0) return []
  return [{ ...entryOf(segment, runs, object), object, ...(hasDeleted && { hasDeleted }) }]
}
