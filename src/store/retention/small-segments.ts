import type { Run, Segment } from '../segments/run.ts'
import type { ReclaimContext } from './reclaim-step.ts'

const SEGMENTS_PER_MERGE = 8

/** Maximum size of a segment merged from small ones, as a fraction of a log file. The next constant also caps it. */
const MERGED_FILE_FRACTION = 1 / 4
const MERGED_BYTES_MAX = 16 * 1024 * 1024

/**
 * Finds neighbouring segments of one queue that are worth merging. If records are deleted individually, each log file
 * can leave a tiny segment that never expires.
 */
export function smallSegmentsOf({ store, survey }: ReclaimContext): Segment[] {
  const bytesMax = Math.min(store.log.files.fileBytes * MERGED_FILE_FRACTION, MERGED_BYTES_MAX)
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
    for (let end = SEGMENTS_PER_MERGE; end <= distinct.length; end++) {
      const bytes = sizes.slice(end - SEGMENTS_PER_MERGE, end).reduce((sum, each) => sum + each)
      if (bytes <= bytesMax)
        return distinct.slice(end - SEGMENTS_PER_MERGE, end).map(({ segment }) => segment)
    }
  }
  return []
}
