import { STEPS_PER_CLOCK_READ, type WorkSlices } from '../../base/work-slices.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import { TRACE_QUEUE } from '../damage/record-traces.ts'
import type { Run, Segment } from '../segments/run.ts'
import type { Segments } from '../segments/segments.ts'
import { liveBytesOf } from '../sizes/live-bytes.ts'
import type { LiveOffsets } from '../sizes/live-offsets.ts'
import type { RetentionSnapshot } from './retention-rules.ts'

/** The result of applying the retention rules to all segments: what is live and what is dead. */
export interface SegmentSurvey {
  /** For each queue with deleted or expired records in segments, the first offset that is still needed. */
  readonly starts: (TopicQueue & { readonly offset: number })[]
  /** Live bytes of each segment that has a live run. The size of a partly dead run is an estimate. */
  readonly liveBytes: ReadonlyMap<Segment, number>
  /** Total size of the still needed messages in all segments, without bodiless copies (traces). */
  readonly messageBytes: number
  readonly dead: Segment[]
  /** The runs of each queue whose records are deleted individually (`LiveOffsets`). */
  readonly dyingSingly: readonly (readonly Run[])[]
  /** The topics that lose records only because their log file's default retention has ended. */
  readonly expiredTopics: ReadonlySet<string>
}

/** Applies rules to all runs. Call it in `Segments.exclusive`. */
export async function surveySegments(
  segments: Segments,
  { expiredEnd, rules }: { readonly rules: RetentionSnapshot; readonly expiredEnd: number },
  slices: WorkSlices,
): Promise<SegmentSurvey> {
  const starts: SegmentSurvey['starts'] = []
  const liveBytes = new Map<Segment, number>()
  const expiredTopics = new Set<string>()
  const dyingSingly: (readonly Run[])[] = []
  let messageBytes = 0
  for (const runs of [...segments.queues()]) {
    const first = runs[0] as Run
    const { queueId, topic } = first
    const expired = expiredOffsetOf(runs, rules, expiredEnd)
    const offset = Math.min(Math.max(rules.startOf(first), expired), runs.at(-1)?.end ?? 0)
    if (offset > first.from) starts.push({ topic, queueId, offset })
    if (!rules.isProtected(topic) && expired > Math.max(rules.startOf(first), first.from))
      expiredTopics.add(topic)
    const live = rules.liveOf(first)
    if (live) dyingSingly.push(runs)
    const bytes = live
      ? await addSampledLiveBytes(liveBytes, runs, { live, segments, slices })
      : addLiveBytes(liveBytes, runs, offset)
    if (topic !== TRACE_QUEUE.topic) messageBytes += bytes
    if (slices.isDue()) await slices.pause()
  }
  expiredTopics.delete(TRACE_QUEUE.topic)
  return {
    starts,
    expiredTopics,
    liveBytes,
    messageBytes,
    dyingSingly,
    dead: segments.all.filter((segment) => !liveBytes.has(segment)),
  }
}

/** Adds the size of each run from `offset` on to its segment's entry in `liveBytes`, and returns the total. */
function addLiveBytes(liveBytes: Map<Segment, number>, runs: readonly Run[], offset: number): number {
  let sum = 0
  for (const { bytes, end, from, segment } of runs) {
    if (end <= offset) continue
    const live = offset <= from ? bytes : Math.ceil((bytes * (end - offset)) / (end - from))
    liveBytes.set(segment, (liveBytes.get(segment) ?? 0) + live)
    sum += live
  }
  return sum
}

/** Adds the live bytes of a queue whose records are deleted individually, estimated from samples. */
async function addSampledLiveBytes(
  liveBytes: Map<Segment, number>,
  runs: readonly Run[],
  { live, segments, slices }: { live: LiveOffsets; segments: Segments; slices: WorkSlices },
): Promise<number> {
  let sum = 0
  for (const run of runs) {
    const bytes = await liveBytesOf(segments.reads, run, live)
    if (bytes > 0) liveBytes.set(run.segment, (liveBytes.get(run.segment) ?? 0) + bytes)
    sum += bytes
    if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
  }
  return sum
}

/** The offset after the last run that has only expired records. */
function expiredOffsetOf(runs: readonly Run[], rules: RetentionSnapshot, expiredEnd: number): number {
  const { topic } = runs[0] as Run
  if (rules.isProtected(topic)) {
    const expiryMs = rules.expiryOf(topic)
    const kept = runs.findIndex(({ lastStoredMs }) => lastStoredMs >= expiryMs)
    return runs[(kept < 0 ? runs.length : kept) - 1]?.end ?? 0
  }
  return runs.findLast(({ lastPosition }) => lastPosition < expiredEnd)?.end ?? 0
}
