import type { Run, Segment } from '../segments/run.ts'
import type { StepBasis } from './reclaim-step.ts'

const MERGED_COUNT = 8

/** Limits of a merge: as a share of a log file, and in bytes. Seven files are sorted for each merge. */
const MERGED_PART = 1 / 4
const MERGED_BYTES_MAX = 16 * 1024 * 1024

/**
 * Finds neighbouring segments of one queue that are worth merging. If records die singly, each log file can leave a
 * segment with a few of them, which never expires.
 */
export function smallSegmentsOf({ store, survey }: StepBasis): Segment[] {
  const bytesMax = Math.min(store.log.files.fileBytes * MERGED_PART, MERGED_BYTES_MAX)
  const bytesOf = ({ queueId, segment, topic }: Run): number =>
    segment.object === undefined &&
    !segment.isSuccessor &&
    segment.runs.every(
      (run) => run.topic === topic && run.queueId === queueId && !store.segments.damage.overlaps(run),
    )
      ? (survey.liveBytes.get(segment) ?? 0)
      : Number.POSITIVE_INFINITY
  for (const runs of survey.dyingSingly) {
    const distinct = [...new Map(runs.map((run) => [run.segment, run])).values()]
    const sizes = distinct.map(bytesOf)
    for (let end = MERGED_COUNT; end <= distinct.length; end++) {
      const bytes = sizes.slice(end - MERGED_COUNT, end).reduce((sum, each) => sum + each)
      if (bytes <= bytesMax) return distinct.slice(end - MERGED_COUNT, end).map(({ segment }) => segment)
    }
  }
  return []
}
