import type { WorkSlices } from '../../base/work-slices.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import { TRACE_QUEUE } from '../damage/record-traces.ts'
import type { Run, Segment } from '../segments/run.ts'
import type { Segments } from '../segments/segments.ts'
import type { KeepRules } from './keeper.ts'

/** What the rules keep of the segments. */
export interface SegmentSurvey {
  /** The first live offset of each queue that has dead ones in segments. */
  readonly starts: (TopicQueue & { readonly offset: number })[]
  /** Has the segments with a live run. The size of a partly dead run is an estimate. */
  readonly liveBytes: ReadonlyMap<Segment, number>
  /** The sum of these, without traces. */
  readonly messageBytes: number
  readonly dead: Segment[]
  /** The topics with records that are dead only because of `expiredEnd`. */
  readonly expiredTopics: ReadonlySet<string>
}

/** Applies rules to all runs. Call it in `Segments.exclusive`. */
export async function surveySegments(
  segments: Segments,
  { expiredEnd, rules }: { readonly rules: KeepRules; readonly expiredEnd: number },
  slices: WorkSlices,
): Promise<SegmentSurvey> {
  const starts: SegmentSurvey['starts'] = []
  const liveBytes = new Map<Segment, number>()
  const expiredTopics = new Set<string>()
  let messageBytes = 0
  for (const runs of [...segments.queues()]) {
    const [first] = runs
    if (!first) continue
    const { queueId, topic } = first
    const expired = rules.isProtected(topic) ? 0 : expiredOffsetOf(runs, expiredEnd)
    const offset = Math.min(Math.max(rules.startOf(first), expired), runs.at(-1)?.end ?? 0)
    if (offset > first.from) starts.push({ topic, queueId, offset })
    if (expired > Math.max(rules.startOf(first), first.from)) expiredTopics.add(topic)
    const bytes = addLive(liveBytes, runs, offset)
    if (topic !== TRACE_QUEUE.topic) messageBytes += bytes
    if (slices.isDue()) await slices.pause()
  }
  expiredTopics.delete(TRACE_QUEUE.topic)
  return {
    starts,
    expiredTopics,
    liveBytes,
    messageBytes,
    dead: segments.all.filter((segment) => !liveBytes.has(segment)),
  }
}

/** Adds the size of the runs from an offset on to their segments, and returns the sum. */
function addLive(liveBytes: Map<Segment, number>, runs: readonly Run[], offset: number): number {
  let sum = 0
  for (const { bytes, end, from, segment } of runs) {
    if (end <= offset) continue
    const live = offset <= from ? bytes : Math.ceil((bytes * (end - offset)) / (end - from))
    liveBytes.set(segment, (liveBytes.get(segment) ?? 0) + live)
    sum += live
  }
  return sum
}

/** The offset after the last run that has only expired records. */
function expiredOffsetOf(runs: readonly Run[], expiredEnd: number): number {
  return runs.findLast(({ lastPosition }) => lastPosition < expiredEnd)?.end ?? 0
}
