import type { QueueRange } from '../segments/run.ts'

/** A replica's records by queue and offset, wherever it stores them. Calls reject with errors of disk and network. */
export interface RecordSource {
  state(): Promise<SourceState>
  /** @param after the `next` of the previous part; empty for the first */
  list(after: string): Promise<QueueList>
  /** Reads from the beginning of a range. */
  read(range: QueueRange): Promise<RecordPage>
}

export interface SourceState {
  readonly logStart: number
  readonly confirmedEnd: number
  readonly expiredEnd: number
  /** See `MissingSorted.isIncomplete`. */
  readonly lacksSorted: boolean
  /** Log offset of its first carried records that are not in segments yet. It cannot give them by queue and offset. */
  readonly carriedFrom: number | undefined
  /** Slaves reach each other only through the repair of their master, so they wait for that. */
  readonly isMaster: boolean
}

/** The offsets that a replica has of some of its queues. */
export interface QueueList {
  readonly queues: readonly QueueRange[]
  /** All their records are before this log offset. */
  readonly confirmedEnd: number
  /** Undefined after the last queue. */
  readonly next: string | undefined
}

/**
 * `records`: offsets without a record have none any more. `expired`: the queue begins later. `waiting`: the
 * replica is repairing them itself. `missing`: it does not have them. `undecided`: like `records`, from the first
 * open transaction on, so with markers and aborted records.
 */
export const PAGE_KINDS = ['records', 'expired', 'waiting', 'missing', 'undecided'] as const

/** What a replica has from an offset up to `next`. */
export interface RecordPart {
  readonly kind: (typeof PAGE_KINDS)[number]
  readonly next: number
  /** Stored records. The first can be a batch that begins earlier. */
  readonly records: Buffer
}

export interface RecordPage extends RecordPart {
  /** Changes when the replica rewrites the queue before the end of the range. */
  readonly version: string
}

export function hasRecords(kind: RecordPart['kind'] | undefined): boolean {
  return kind === 'records' || kind === 'undecided'
}

/** A part without records. */
export function emptyPart(kind: RecordPart['kind'], next: number): RecordPart {
  return { kind, next, records: Buffer.alloc(0) }
}
