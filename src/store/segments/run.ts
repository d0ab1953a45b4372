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

/** A run as the directory of its file describes it. Offsets without a record are gaps. */
export interface WrittenRun extends QueueRange {
  /** Size of its records; 0 if it has none. */
  readonly bytes: number
  /** Log positions of its first and last message. Without records: the position before `logEnd`. */
  readonly firstPosition: number
  readonly lastPosition: number
  readonly firstStoredMs: number
  readonly lastStoredMs: number
  /** No time that a producer has set is further ahead of its store time. */
  readonly aheadMs: number
  /** No time that a producer has set is later. Infinity if a program before 0.13.0 has written some of its records. */
  readonly latestMs: number
  /** Belongs to the writer. */
  readonly note: string
  /** Its rows in the block table. */
  readonly firstBlock: number
  readonly endBlock: number
}

/** The records of one queue in one segment. */
export interface Run extends WrittenRun {
  readonly segment: Segment
  /** Its place in the directory. */
  readonly index: number
  /** Whether only a part is left. Then `bytes` is an estimate, and positions and times are bounds. */
  readonly isCut: boolean
}

/**
 * The note of a run that has its records as the log had them, with markers and aborted records. A queue has such runs
 * from its first open transaction on, until `ReclaimStep.decide` replaces them.
 */
export const UNDECIDED = 'undecided'

export function isUndecided({ note }: Pick<Run, 'note'>): boolean {
  return note === UNDECIDED
}

/** An immutable file with runs. */
export interface Segment {
  readonly name: string
  /** Size of the file. */
  readonly bytes: number
  /** Size of the records that were written, or that its members have. */
  readonly recordBytes: number
  /** Its content depends on the log before this position. */
  readonly logEnd: number
  /** Belongs to the writer. */
  readonly label: string
  readonly layout: SegmentLayout
  /** Unsigned CRC-32 of the file, if this process has written it. */
  readonly writtenCrc?: number | undefined
  /** Set for a volume. */
  readonly members: readonly Segment[] | undefined
  /** Its key in the bucket, once the manifest there has it as history. */
  object: string | undefined
  /** Whether it has replaced history, so that the next manifest of the bucket must have it. */
  isSuccessor?: boolean
  /** Whether only the bucket has it. */
  isRemote: boolean
  /** Whether it has records of a topic whose deletion may be forgotten. */
  hasDeleted: boolean
  /** The runs that the manifest names, in the order of the directory. Set by `RunTable`. */
  named: readonly Run[]
  /** Those of them whose topic was not deleted. */
  readonly runs: readonly Run[]
}

/** What a volume knows of one of its segments. */
export type Member = Pick<Segment, 'bytes' | 'layout' | 'logEnd' | 'name' | 'object'>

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

/** Its runs have no ConsumeQueue. */
export const TRACE_TOPIC = 'rmq_sys_TRACES'
