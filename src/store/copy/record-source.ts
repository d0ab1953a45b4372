import type { QueueRange } from '../segments/run.ts'

/** A replica's records by queue and offset, wherever it stores them. Calls reject with errors of disk and network. */
export interface RecordSource {
  state(): Promise<SourceState>
  /** Lists the replica's queues page by page. `after` is the previous page's `next`, or empty for the first. */
  list(after: string): Promise<QueueList>
  /** Reads one page of records from the beginning of a range of queue offsets. */
  read(range: QueueRange): Promise<RecordPage>
}

export interface SourceState {
  readonly logStart: number
  readonly confirmedEnd: number
  readonly expiredEnd: number
  /** Whether the replica itself still has to copy older records from the segments of other replicas. */
  readonly lacksSorted: boolean
  /** Log offset of the replica's first carried records outside segments. It cannot serve them by queue and offset. */
  readonly carriedFrom: number | undefined
  /** Whether the replica is the master. Slaves cannot reach each other, so they wait for the master's repair. */
  readonly isMaster: boolean
}

/** One page of a replica's queues, with the offset range that it has of each. */
export interface QueueList {
  readonly queues: readonly QueueRange[]
  /** All records of the listed queues are before this log offset. */
  readonly confirmedEnd: number
  /** Cursor for the next page; undefined after the last queue. */
  readonly next: string | undefined
}

/**
 * Kinds of reply to a read. `records`: the records; skipped offsets are deleted. `expired`: the queue begins later.
 * `waiting`: the replica is repairing the range. `missing`: it lacks the range. `undecided`: records from the first
 * open transaction on, with markers and aborted records.
 */
export const PAGE_KINDS = ['records', 'expired', 'waiting', 'missing', 'undecided'] as const

/** A replica's answer for the queue offsets from the requested one up to `next`. */
export interface RecordPart {
  readonly kind: (typeof PAGE_KINDS)[number]
  readonly next: number
  /** Stored records. The first can be a batch that begins earlier. */
  readonly records: Buffer
}

export interface RecordPage extends RecordPart {
  /** Fingerprint of the queue's segments up to the end of the range. It changes when the replica rewrites them. */
  readonly version: string
}

export function hasRecords(kind: RecordPart['kind'] | undefined): boolean {
  return kind === 'records' || kind === 'undecided'
}

/** Returns a reply that has no records. */
export function emptyPart(kind: RecordPart['kind'], next: number): RecordPart {
  return { kind, next, records: Buffer.alloc(0) }
}
