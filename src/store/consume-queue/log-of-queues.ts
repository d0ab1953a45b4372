import type { EntryChecksums } from '../files/entry-checksums.ts'
import type { QueueEnd } from './queue-ends.ts'
import type { QueueEntry } from './queue-entry.ts'
import type { SealedEntries } from './sealed-entries.ts'
import type { IndexedQueue, TimeIndex } from './time-index.ts'

/** The functions of the log that a queue uses. */
export interface LogOfQueues<Queue> {
  readonly minOffset: number
  /** End offset of the last record that consumers may read. */
  readonly confirmedEnd: number
  /** Offset up to which the log is synced to disk. Entries of later records are not written to queue files yet. */
  readonly durableEnd: number
  /** Whether the log is being dispatched again after a crash: queue files may be short, damaged or missing. */
  readonly isRecovering: boolean
  readonly sealed: SealedEntries<Queue>
  readonly entryChecksums: EntryChecksums
  readonly timeIndex: TimeIndex<Queue & IndexedQueue>
  /** Start of the first lost file of the log between two offsets; undefined if there is none. */
  lostBetween(from: number, end: number): number | undefined
  /** Whether the log has the entry's record, or a damaged record in its place. */
  holds(queue: Queue, entry: QueueEntry, isNoted: boolean): boolean
  /** Whether the log has a valid record that matches this entry exactly. Used to test a reconstructed entry. */
  hasRecordOf(queue: { readonly topic: string; readonly queueId: number }, entry: QueueEntry): boolean
  /** End of the queue at the last checkpoint; undefined if unknown. */
  savedEnd(queue: { readonly topic: string; readonly queueId: number }): QueueEnd | undefined
  /** Dispatches the records again that begin between `from` and `end` and belong after the queue's end. */
  dispatchAgain(queue: Queue, from: number, end: number): void
  /**
   * Loads entries that the queue has dropped back into its memory, from the log.
   * @param range queue offsets from `first` up to `end`, whose records begin from `from` on and
   *   before `to`
   * @throws MqError when that is too much to read
   */
  reloadEntries(queue: Queue, range: EntryRange): void
  /** Recreates a queue's lost first files, if the log has records of the queue before the log offset `to`. */
  restoreStart(queue: Queue, to: number): void
}

/** A range of a queue's entries, and the part of the log with their records. */
export interface EntryRange {
  readonly first: number
  readonly end: number
  readonly from: number
  readonly to: number
}
