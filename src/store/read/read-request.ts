import type { Range } from '../files/range-set.ts'

/**
 * Result of reading a queue. The names are those of RocketMQ's GetMessageStatus, except 'loading':
 * call `load`, then read again.
 */
export type ReadStatus =
  | 'FOUND'
  | 'NO_MATCHED_MESSAGE'
  | 'MESSAGE_WAS_REMOVING'
  | 'OFFSET_OVERFLOW_ONE'
  | 'OFFSET_OVERFLOW_BADLY'
  | 'OFFSET_TOO_SMALL'
  | 'NO_MESSAGE_IN_QUEUE'
  | 'loading'

/** Decides which messages of a queue a reader gets. */
export interface MessageFilter {
  /** Checks the tags code of the queue entry only. False skips the message. */
  mayMatch(tagsCode: number): boolean
  /**
   * Checks the whole record, at `[at, end)` of `source`. False skips the message. Called if
   * `mayMatch` has accepted the entry. Not defined by filters that need only the entry.
   */
  matchesRecord?(source: Buffer, at: number, end: number): boolean
  /** Cost of the last `matchesRecord` call, in filter evaluation steps, which count toward the `ReadBudget`. */
  readonly steps?: number
}

/** Time budget for record filters. A read ends before the first record that the budget has no time for. */
export interface ReadBudget {
  isSpent(filter: MessageFilter): boolean
  /** Calls `matchesRecord` and counts its cost. */
  matches(filter: MessageFilter, source: Buffer, at: number, end: number): boolean
}

export interface ReadRequest {
  readonly queueOffset: number
  readonly countMax: number
  /** Maximum total size of the messages. The first message is always returned. */
  readonly bytesMax: number
  readonly filter: MessageFilter | undefined
  readonly budget?: ReadBudget
  /**
   * Whether batches are returned, counted and filtered as stored, not unpacked. The first may begin before
   * `queueOffset`.
   */
  readonly isWhole?: boolean | undefined
  /**
   * Whether to read the uncompacted records from the log instead of segments. The offset must be at least `logStart`.
   */
  readonly isFromLog?: boolean
  /**
   * A range of the log that the caller is reading for many queues. It is loaded in whole blocks, and only the first
   * message of the read may be behind it.
   */
  readonly sharedRange?: Range | undefined
}

/** Records of a queue that come from outside the log, such as from a segment, in the log's record format. */
export interface RecordBlock {
  readonly records: Buffer
  /** Queue offset at which the next block begins. Earlier offsets that `records` lacks were deleted. */
  readonly next: number
}
