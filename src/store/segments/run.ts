import { firstIndex } from '../../base/first-index.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import type { SegmentLayout } from './segment-format.ts'

/** The offsets `[from, end)` of a queue. */
export interface QueueRange extends TopicQueue {
  readonly from: number
  readonly end: number
}

/** Whether two ranges share an offset. */
export function overlap(one: QueueRange, other: QueueRange): boolean {
  return (
    one.topic === other.topic && one.queueId === other.queueId && one.from < other.end && other.from < one.end
  )
}

/** A run as listed in its segment's table of contents. Not every offset in its range need have a record. */
export interface WrittenRun extends QueueRange {
  /** Total size of the run's records; 0 if it has none. */
  readonly bytes: number
  /** Log offsets of the run's first and last message. For a run without records, both are `logEnd - 1`. */
  readonly firstPosition: number
  readonly lastPosition: number
  readonly firstStoredMs: number
  readonly lastStoredMs: number
  /** Maximum amount by which a producer timestamp in the run is ahead of its record's store time. */
  readonly aheadMs: number
  /** Latest producer timestamp in the run. Infinity if a release before 0.13.0 has written some of its records. */
  readonly latestMs: number
  /** A label set by the run's writer, such as `UNDECIDED` for unresolved transactions; usually empty. */
  readonly note: string
  /** The run's rows in the segment's block table are `[firstBlock, endBlock)`. */
  readonly firstBlock: number
  readonly endBlock: number
}

/** The records of one queue in one segment. */
export interface Run extends WrittenRun {
  readonly segment: Segment
  /** Index of the run in its segment's directory. */
  readonly index: number
  /** Whether only a part of the run is still valid. Then `bytes` is an estimate, and positions and times are bounds. */
  readonly isCut: boolean
}

/**
 * The `note` of a run that still has transaction markers and aborted records, as the log had them. A queue has such
 * runs from its first open transaction on, until they are rewritten after the transactions end.
 */
export const UNDECIDED = 'undecided'

export function isUndecided({ note }: Pick<Run, 'note'>): boolean {
  return note === UNDECIDED
}

/** An immutable file with log records sorted by queue, as one run per queue. */
export interface Segment {
  readonly name: string
  /** Size of the file. */
  readonly bytes: number
  /** Total size of the records written to the segment or, for a volume, to its members. */
  readonly recordBytes: number
  /** The segment's content was derived from the log before this offset. */
  readonly logEnd: number
  /** A label that the segment's writer has chosen, such as the retention class of its records. */
  readonly label: string
  readonly layout: SegmentLayout
  /** Unsigned CRC-32 of the file, if this process has written it. */
  readonly writtenCrc?: number | undefined
  /** For a volume, the segments in the bucket that it indexes; undefined for an ordinary segment. */
  readonly members: readonly Segment[] | undefined
  /** The segment's key in the bucket, once it is uploaded and listed in the bucket's manifest. */
  object: string | undefined
  /** Whether the segment replaces an uploaded one, so that the bucket's next manifest must list it. */
  isSuccessor?: boolean
  /** Whether the segment is only in the bucket, without a local file. */
  isRemote: boolean
  /** Whether the segment's file still contains records of a deleted topic. */
  hasDeleted: boolean
  /** The segment's runs that the manifest lists as valid, including those of deleted topics. */
  named: readonly Run[]
  /** The valid runs, without those of deleted topics. */
  readonly runs: readonly Run[]
}

/** What a volume stores about one of the segments that it indexes. */
export type VolumeMember = Pick<Segment, 'bytes' | 'layout' | 'logEnd' | 'name' | 'object'>

/** Returns the part of a run within `[from, end)`, if there is one. */
export function partOf(run: Run, from: number, end: number): Run[] {
  if (from <= run.from && end >= run.end) return [run]
  const part = { from: Math.max(from, run.from), end: Math.min(end, run.end) }
  if (part.from >= part.end) return []
  const bytes = Math.ceil((run.bytes * (part.end - part.from)) / (run.end - run.from))
  return [{ ...run, ...part, bytes, isCut: true }]
}

/** Index of the first of a queue's runs that ends after an offset. */
export function runIndexFrom(runs: readonly Run[], offset: number): number {
  return firstIndex(0, runs.length, (index) => (runs[index] as Run).end > offset)
}

/** The system topic of traces: bodiless record copies that recovery needs. It exists only in segments. */
export const TRACE_TOPIC = 'rmq_sys_TRACES'
