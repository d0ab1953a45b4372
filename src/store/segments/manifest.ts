import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import { partOf, type Run, type Segment } from './run.ts'
import { DescribedSegment, type Directory, type IsDeleted } from './segment-directory.ts'

/** Names the valid segments and runs of a store. */
export interface Manifest {
  readonly segments: readonly ManifestEntry[]
  readonly starts: readonly QueueStart[]
  readonly expiredEnd: number | undefined
  readonly notes: Readonly<Record<string, string>>
}

export const EMPTY_MANIFEST: Manifest = { segments: [], starts: [], expiredEnd: undefined, notes: {} }

export interface ManifestEntry {
  readonly name: string
  readonly bytes: number
  readonly directoryBytes: number
  /** Ranges of the directory whose runs are valid as they were written. */
  readonly whole: readonly (readonly [firstIndex: number, endIndex: number])[]
  /** What is left of other runs. */
  readonly parts: readonly (readonly [index: number, from: number, end: number])[]
  /** See `Segment`. */
  readonly object?: string | undefined
  readonly hasDeleted?: boolean | undefined
}

/** Hides the offsets before `offset`, as long as the log can have them. */
export interface QueueStart extends TopicQueue {
  readonly offset: number
  /** No hidden record begins after this position. */
  readonly lastPosition: number
}

/** Lists of runs never change, so a commit only visits the runs of the segments that it changes. */
const entries = new WeakMap<readonly Run[], ManifestEntry>()

export function entryOf(segment: Segment, runs = segment.named, object = segment.object): ManifestEntry {
  const entry = runsEntryOf(segment, runs)
  return object === undefined ? entry : { ...entry, object, ...(segment.hasDeleted && { hasDeleted: true }) }
}

/** Returns a segment with the runs that an entry names. */
export function segmentOf(entry: ManifestEntry, directory: Directory, isDeleted: IsDeleted): Segment {
  const segment = new DescribedSegment(directory, entry.directoryBytes, isDeleted)
  segment.named = namedRuns(segment.named, entry)
  segment.object = entry.object
  segment.hasDeleted = entry.hasDeleted === true
  return segment
}

function runsEntryOf({ bytes, layout, name }: Segment, runs: readonly Run[]): ManifestEntry {
  const known = entries.get(runs)
  if (known) return known
  const whole: [number, number][] = []
  const parts: [number, number, number][] = []
  for (const { end, from, index, isCut } of runs) {
    const last = whole.at(-1)
    if (isCut) parts.push([index, from, end])
    else if (last?.[1] === index) last[1]++
    else whole.push([index, index + 1])
  }
  const entry = { name, bytes, directoryBytes: layout.directoryBytes, whole, parts }
  entries.set(runs, entry)
  return entry
}

/** Selects from all runs of a directory. */
function namedRuns(written: readonly Run[], { parts, whole }: ManifestEntry): Run[] {
  return [
    ...whole.flatMap(([first, end]) => written.slice(first, end)),
    ...parts.flatMap(([index, from, end]) => partOf(written[index] as Run, from, end)),
  ].sort(byDirectory)
}

export function byDirectory(one: Run, other: Run): number {
  return one.index - other.index || one.from - other.from
}
