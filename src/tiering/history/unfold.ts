import type { Bucket } from '../../base/bucket.ts'
import { groupedBy, pushAll } from '../../base/lists.ts'
import { sideBySide } from '../../base/side-by-side.ts'
import { RangeSet } from '../../store/files/range-set.ts'
import { byDirectory, entryOf, type ManifestEntry, segmentOf } from '../../store/segments/manifest.ts'
import { memberRunsOf } from '../../store/segments/member-runs.ts'
import { partOf, type Run, type Segment } from '../../store/segments/run.ts'
import { DescribedSegment, type Directory } from '../../store/segments/segment-directory.ts'
import { logEndOf } from '../../store/segments/segment-files.ts'
import type { Segments } from '../../store/segments/segments.ts'
import { ObjectFault, orFault, readDirectory } from '../format/manifest-log.ts'
import { readSpare } from '../format/spares.ts'
import type { HistoryEntry } from '../format/tier-manifest.ts'
import { hasDeletedIn, historyOf } from './history-entries.ts'

const READS = 16

/**
 * Takes one member out of a volume, so that it can be written again.
 * @returns the entries of that member and of the rest; nothing if the volume has only gaps left
 */
export async function unfold(segments: Segments, bucket: Bucket, volume: Segment): Promise<HistoryEntry[]> {
  const { runs } = volume
  const member = await firstMemberOf(segments, runs)
  if (!member) return []
  const { entries, own } = await takeMember(bucket, volume, member)
  return [...entries, ...historyOf(volume, { runs: runsOutside(runs, own) })]
}

/** The part of a history that is about the log before an offset. A later volume leaves its earlier members. */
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
 * The entries that replace a lost volume. The offsets of lost members stay with the volume, so that readers get an
 * error there, and no gap.
 */
export async function salvage(bucket: Bucket, volume: Segment): Promise<HistoryEntry[]> {
  const all = await sideBySide(volume.members ?? [], READS, (member) =>
    orFault(takeMember(bucket, volume, member)),
  )
  const intact = all.flatMap((each) => (each instanceof ObjectFault ? [] : each))
  const runs =
    intact.length < all.length
      ? runsOutside(
          volume.runs,
          intact.flatMap(({ own }) => own),
        )
      : []
  return [...intact.flatMap(({ entries }) => entries), ...historyOf(volume, { runs })]
}

/** Salvages the lost volumes that have a spare. @returns the same list if there are none */
export async function withoutLostVolumes<Entry extends ManifestEntry>(
  bucket: Bucket,
  entries: readonly Entry[],
): Promise<readonly (Entry | HistoryEntry)[]> {
  const salvaged = await sideBySide(entries, READS, async (entry) => {
    const { object } = entry
    const isLost =
      object?.includes('-volume-') &&
      (await orFault(readDirectory(bucket, object, entry))) instanceof ObjectFault
    const volume = isLost ? await spareVolumeOf(bucket, entry) : undefined
    return volume && salvage(bucket, volume)
  })
  return salvaged.some(Boolean)
    ? entries.flatMap<Entry | HistoryEntry>((entry, index) => salvaged[index] ?? [entry])
    : entries
}

export async function spareVolumeOf(bucket: Bucket, entry: ManifestEntry): Promise<Segment | undefined> {
  const directory = await readSpare<Directory>(bucket, entry.object ?? '')
  return directory?.name === entry.name ? segmentOf(entry, directory, () => false) : undefined
}

/** The entries of a volume's members up to a log offset. It does not read the volume's object. */
async function membersOf(bucket: Bucket, volume: Segment, end: number): Promise<HistoryEntry[]> {
  const members = volume.members?.filter(({ name }) => logEndOf(name) <= end) ?? []
  const taken = await sideBySide(
    members,
    READS,
    async (member) => (await takeMember(bucket, volume, member)).entries,
  )
  return taken.flat()
}

/** @returns the entry of the member, if it has runs, and those runs */
async function takeMember(
  bucket: Bucket,
  volume: Segment,
  member: Segment,
): Promise<{ entries: HistoryEntry[]; own: Run[] }> {
  const { runs } = volume
  const { directory } = await readDirectory(bucket, member.object ?? '', entryOf(member))
  const written = new DescribedSegment(directory, member.layout.directoryBytes, () => false).named
  const byQueue = groupedBy(written, queueOf)
  const taken: Run[] = []
  for (const run of runs) {
    // those of a deleted topic with the same name are older
    const own = (byQueue.get(queueOf(run)) ?? []).filter(
      ({ lastPosition }) => lastPosition >= run.firstPosition,
    )
    for (const each of own) for (const part of partOf(each, run.from, run.end)) taken.push(part)
  }
  const hasDeleted = hasDeletedIn(volume) && new Set(taken.map(({ index }) => index)).size < written.length
  return { entries: historyOf(member, { runs: taken.sort(byDirectory), hasDeleted }), own: taken }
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
