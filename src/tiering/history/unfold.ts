import type { Bucket } from '../../base/bucket.ts'
import { groupedBy } from '../../base/lists.ts'
import { RangeSet } from '../../store/files/range-set.ts'
import { byDirectory, entryOf } from '../../store/segments/manifest.ts'
import { partOf, type Run, type Segment } from '../../store/segments/run.ts'
import { DescribedSegment } from '../../store/segments/segment-directory.ts'
import type { Segments } from '../../store/segments/segments.ts'
import { readDirectory } from '../format/manifest-log.ts'
import type { HistoryEntry } from '../format/tier-manifest.ts'
import { hasDeletedIn, historyOf } from './history-entries.ts'
import { memberRunsOf } from './member-runs.ts'

/**
 * Takes one member out of a volume, so that it can be written again.
 * @returns the entries of that member and of the rest; nothing if the volume has only gaps left
 */
export async function unfold(segments: Segments, bucket: Bucket, volume: Segment): Promise<HistoryEntry[]> {
  const { runs } = volume
  const member = await firstMemberOf(segments, runs)
  if (!member) return []
  const { directory } = await readDirectory(bucket, member.object ?? '', entryOf(member))
  const written = new DescribedSegment(directory, member.layout.directoryBytes, () => false).named
  const byQueue = groupedBy(written, queueOf)
  const [taken, left]: [Run[], Run[]] = [[], []]
  for (const run of runs) {
    // those of a deleted topic with the same name are older
    const own = (byQueue.get(queueOf(run)) ?? []).filter(
      ({ lastPosition }) => lastPosition >= run.firstPosition,
    )
    for (const each of own) for (const part of partOf(each, run.from, run.end)) taken.push(part)
    for (const { end, from } of new RangeSet(own).outside(run))
      for (const part of partOf(run, from, end)) left.push(part)
  }
  const hasDeleted = hasDeletedIn(volume) && new Set(taken.map(({ index }) => index)).size < written.length
  return [
    ...historyOf(member, { runs: taken.sort(byDirectory), hasDeleted }),
    ...historyOf(volume, { runs: left }),
  ]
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
