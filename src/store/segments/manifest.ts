import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import { partOf, type Run, type Segment } from './run.ts'
import { type IsDeleted, type SegmentDirectory, SegmentFromDirectory } from './segment-directory.ts'

/** Lists the valid segments and runs of a store. */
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
  /** The runs that are still fully valid, as ranges of indexes into the segment's list of runs. */
  readonly whole: readonly (readonly [firstIndex: number, endIndex: number])[]
  /** The offset ranges that are still valid of partly dropped runs, with each run's directory index. */
  readonly parts: readonly (readonly [index: number, from: number, end: number])[]
  /** The segment's key in the bucket, once it is uploaded. */
  readonly object?: string | undefined
  readonly hasDeleted?: boolean | undefined
}

/** A queue's start offset after its first messages were deleted early. Kept while the log may have their records. */
export interface QueueStart extends TopicQueue {
  readonly offset: number
  /** Highest log offset at which a record before this start offset can begin. */
  readonly lastPosition: number
}

/** Caches the manifest entry of each immutable run list, so that a commit only processes the changed segments. */
const entryCache = new WeakMap<readonly Run[], ManifestEntry>()

export function entryOf(segment: Segment, runs = segment.named, object = segment.object): ManifestEntry {
  const entry = runsEntryOf(segment, runs)
  return object === undefined ? entry : { ...entry, object, ...(segment.hasDeleted && { hasDeleted: true }) }
}

/** Builds a segment from its directory, with the runs that its manifest entry lists as valid. */
export function segmentOf(entry: ManifestEntry, directory: SegmentDirectory, isDeleted: IsDeleted): Segment {
  const segment = new SegmentFromDirectory(directory, entry.directoryBytes, isDeleted)
  segment.named = validRunsOf(segment.named, entry)
  segment.object = entry.object
  segment.hasDeleted = entry.hasDeleted === true
  return segment
}

function runsEntryOf({ bytes, layout, name }: Segment, runs: readonly Run[]): ManifestEntry {
  const known = entryCache.get(runs)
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
  entryCache.set(runs, entry)
  return entry
}

/** Selects the runs, or parts of runs, that a manifest entry lists as valid. */
function validRunsOf(written: readonly Run[], { parts, whole }: ManifestEntry): Run[] {
  return [
    ...whole.flatMap(([first, end]) => written.slice(first, end)),
    ...parts.flatMap(([index, from, end]) => partOf(written[index] as Run, from, end)),
  ].sort(byDirectory)
}

export function byDirectory(one: Run, other: Run): number {
  return one.index - other.index || one.from - other.from
}
