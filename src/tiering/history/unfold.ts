import type { Bucket } from '../../base/bucket.ts'
import { groupedBy, pushAll } from '../../base/lists.ts'
import { mapConcurrently } from '../../base/map-concurrently.ts'
import { RangeSet } from '../../store/files/range-set.ts'
import { byDirectory, entryOf, type ManifestEntry, segmentOf } from '../../store/segments/manifest.ts'
import { memberRunsOf } from '../../store/segments/member-runs.ts'
import { partOf, type Run, type Segment } from '../../store/segments/run.ts'
import { type SegmentDirectory, SegmentFromDirectory } from '../../store/segments/segment-directory.ts'
import { logEndOf } from '../../store/segments/segment-files.ts'
import type { Segments } from '../../store/segments/segments.ts'
import { ObjectFault, orFault, readDirectory } from '../format/manifest-log.ts'
import { readSpare } from '../format/spares.ts'
import type { HistoryEntry } from '../format/tier-manifest.ts'
import { hasDeletedRuns, historyEntriesOf } from './history-entries.ts'

const PARALLEL_READS = 16

/**
 * Takes one member segment out of a volume, so that the member can be rewritten.
 * @returns the entries of that member and of the remaining volume; none if the volume has only gaps left
 */
export async function extractFirstMember(
  segments: Segments,
  bucket: Bucket,
  volume: Segment,
): Promise<HistoryEntry[]> {
  const { runs } = volume
  const member = await firstMemberOf(segments, runs)
  if (!member) return []
  const { entries, own } = await extractMember(bucket, volume, member)
  return [...entries, ...historyEntriesOf(volume, { runs: runsOutside(runs, own) })]
}

/** Returns the bucket's segments before a log offset. A volume that reaches past it is split into its members. */
export async function historyUpTo(
  bucket: Bucket,
  history: readonly HistoryEntry[],
  end: number,
): Promise<HistoryEntry[]> {
  const kept = history.filter(({ name }) => logEndOf(name) <= end)
  for (const entry of history.filter(
    ({ name, object }) => logEndOf(name) > end && object.includes('-volume-'),
  )) {
    const volume = segmentOf(entry, (await readDirectory(bucket, entry.object, entry)).directory, () => false)
    pushAll(kept, await membersOf(bucket, volume, end))
  }
  return kept
}

/**
 * Returns the entries that replace a lost volume: its intact members. The offsets of lost members stay with the volume,
 * so that readers get an error there instead of a gap.
 */
export async function salvageVolume(bucket: Bucket, volume: Segment): Promise<HistoryEntry[]> {
  const all = await mapConcurrently(volume.members ?? [], PARALLEL_READS, (member) =>
    orFault(extractMember(bucket, volume, member)),
  )
  const intact = all.flatMap((each) => (each instanceof ObjectFault ? [] : each))
  const runs =
    intact.length < all.length
      ? runsOutside(
          volume.runs,
          intact.flatMap(({ own }) => own),
        )
      : []
  return [...intact.flatMap(({ entries }) => entries), ...historyEntriesOf(volume, { runs })]
}

/** Replaces lost volumes by their member segments, read from backup copies. Returns the same list if none is lost. */
export async function withoutLostVolumes<Entry extends ManifestEntry>(
  bucket: Bucket,
  entries: readonly Entry[],
): Promise<readonly (Entry | HistoryEntry)[]> {
  const salvaged = await mapConcurrently(entries, PARALLEL_READS, async (entry) => {
    const { object } = entry
    const isLost =
      object?.includes('-volume-') &&
      (await orFault(readDirectory(bucket, object, entry))) instanceof ObjectFault
    const volume = isLost ? await volumeFromSpare(bucket, entry) : undefined
    return volume && salvageVolume(bucket, volume)
  })
  return salvaged.some(Boolean)
    ? entries.flatMap<Entry | HistoryEntry>((entry, index) => salvaged[index] ?? [entry])
    : entries
}

export async function volumeFromSpare(bucket: Bucket, entry: ManifestEntry): Promise<Segment | undefined> {
  const directory = await readSpare<SegmentDirectory>(bucket, entry.object ?? '')
  return directory?.name === entry.name ? segmentOf(entry, directory, () => false) : undefined
}

/** Returns the entries of a volume's members up to a log offset, without reading the volume's object. */
async function membersOf(bucket: Bucket, volume: Segment, end: number): Promise<HistoryEntry[]> {
  const members = volume.members?.filter(({ name }) => logEndOf(name) <= end) ?? []
  const taken = await mapConcurrently(
    members,
    PARALLEL_READS,
    async (member) => (await extractMember(bucket, volume, member)).entries,
  )
  return taken.flat()
}

/** Returns the runs that a volume has in one member segment, and the member's history entry if there are any. */
async function extractMember(
  bucket: Bucket,
  volume: Segment,
  member: Segment,
): Promise<{ entries: HistoryEntry[]; own: Run[] }> {
  const { runs } = volume
  const { directory } = await readDirectory(bucket, member.object ?? '', entryOf(member))
  const written = new SegmentFromDirectory(directory, member.layout.directoryBytes, () => false).named
  const byQueue = groupedBy(written, queueOf)
  const taken: Run[] = []
  for (const run of runs) {
    // Skip the member's runs that are older than the volume's: they belong to a deleted topic of the same name.
    const own = (byQueue.get(queueOf(run)) ?? []).filter(
      ({ lastPosition }) => lastPosition >= run.firstPosition,
    )
    for (const each of own) for (const part of partOf(each, run.from, run.end)) taken.push(part)
  }
  const hasDeleted = hasDeletedRuns(volume) && new Set(taken.map(({ index }) => index)).size < written.length
  return { entries: historyEntriesOf(member, { runs: taken.sort(byDirectory), hasDeleted }), own: taken }
}

function runsOutside(runs: readonly Run[], taken: readonly Run[]): Run[] {
  const byQueue = groupedBy(taken, queueOf)
  return runs.flatMap((run) =>
    [...new RangeSet(byQueue.get(queueOf(run)) ?? []).outside(run)].flatMap(({ end, from }) =>
      partOf(run, from, end),
    ),
  )
}

async function firstMemberOf(segments: Segments, runs: readonly Run[]): Promise<Segment | undefined> {
  for (const run of runs) {
    const [first] = await memberRunsOf(segments, run)
    if (first) return first.segment
  }
  return undefined
}

function queueOf({ queueId, topic }: Run): string {
  return `${queueId} ${topic}`
}
