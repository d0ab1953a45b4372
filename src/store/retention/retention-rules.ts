import type { RecordScan } from '../../protocol/message/record-scan.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import type { Segment } from '../segments/run.ts'
import type { LiveOffsets } from '../sizes/live-offsets.ts'
import type { DiskPressure } from './reclaim-plan.ts'

/** Prefix of the retention class names of topics that are kept beyond the log only to be uploaded to the bucket. */
export const TIERED_CLASS = 'tiered'

/** Tells the store which records must be kept. The broker implements it. */
export interface RetentionRules {
  /** Whether the broker group's feature level lets this store write segments. */
  readonly canSort: boolean
  /**
   * Whether segments may hold records of open transactions. If not, such a record keeps its log file from being sorted.
   */
  readonly canSortUndecided: boolean
  /** Whether some topic has its own retention setting, or a queue whose first messages were deleted early. */
  readonly hasRules: boolean
  /** Whether some records are freed only by later appends, so that the disk must never fill completely. */
  readonly needsSpareSpace: boolean
  /** Advances the start offsets of all queues now, according to their topics' retention. */
  advanceStartOffsets(): Promise<void>
  /**
   * Finds the records that are no longer needed, and updates the live offsets of their queues.
   * @returns false if more records may be unneeded, but cannot be released yet
   * @throws the disk's error
   */
  findDead(urgency: Urgency): Promise<boolean>
  /** Compacts the queues that are due. Never rejects. @returns whether segments have changed */
  compact(round: CompactionRound): Promise<boolean>
  /** Size of the live records in the log and in segments. */
  liveBytes(): Promise<number>
  /** Returns a snapshot of the current rules, which later changes do not affect. */
  rules(): RetentionSnapshot
  /** The topics with their own limits for how much of their uploaded data stays on the local disk. */
  localLimits(): ReadonlyMap<string, LocalRetentionLimit>
  /** Resolves with true when the present rules are durable here and committed in the group; with false after a timeout. */
  whenSettled(): Promise<boolean>
  /**
   * Log offset from which on no log file can be sorted into segments now.
   * @param isUrgent whether to also try the files that may have records of open transactions
   */
  heldFrom(isUrgent: boolean): Promise<number>
  /**
   * Saves the state that a start would otherwise rebuild from records before `end`, which may move to the bucket.
   * @returns false if it must be called again after a checkpoint
   */
  saveStateBefore(end: number): Promise<boolean>
  /** Called when runs were copied from another replica, because they can have transaction state not yet read here. */
  copied(): void
  /** Whether all transactions in a queue before this offset have ended. */
  isDecided(queue: ConsumeQueue, end: number): boolean
  /** Whether a live record is kept, dropped (aborted, or a marker), or undecided (in an open transaction). */
  transactionOutcomeOf(queue: ConsumeQueue, record: RecordScan): 'kept' | 'dropped' | 'undecided'
  /**
   * Returns a kept record in self-contained form, with a shared body copied in. Valid until the next call.
   * @returns undefined if the record that has the body is lost
   * @throws AwaitsRepair; the disk's error
   */
  completed(record: RecordScan): RecordScan | undefined
  /** Whether sorting must keep a bodiless copy (trace) of this record, because a start or a takeover needs it. */
  isTraced(record: RecordScan, isKept: boolean): boolean
}

/** How much of a topic's uploaded data stays on the local disk. Infinity means no limit. */
export interface LocalRetentionLimit {
  /** Maximum age of the local data. Undefined: the setting fileReservedTime applies. */
  readonly ms: number | undefined
  /** Maximum size of the local data per queue. */
  readonly bytes: number
}

/** How urgently space must be freed: the disk pressure, or `asked` if an operator has requested a cleanup. */
export type Urgency = DiskPressure | 'asked'

/** What the store gives to one round of compaction. */
export interface CompactionRound {
  readonly urgency: Urgency
  /** Whether the disk has filled up during this compaction round, which delays all freeing of space until it ends. */
  hasFilled(): boolean
  /** Triggers a checkpoint if needed. @returns whether a checkpoint covers this confirmed log offset */
  whenDurable(end: number): Promise<boolean>
}

/** The retention of all topics at one moment. */
export interface RetentionSnapshot {
  readonly hasProtected: boolean
  /** The first queue offset that retention keeps. */
  startOf(queue: TopicQueue): number
  /** The live offsets of a queue whose records are deleted individually; undefined for other queues. */
  liveOf(queue: TopicQueue): LiveOffsets | undefined
  /** Whether a topic's records are kept in segments even after their log file has expired. */
  isProtected(topic: string): boolean
  /** Store time before which the segments' records of a topic with its own retention expire; 0 if never by time. */
  expiryOf(topic: string): number
  /** Whether the records of a queue, or of a run, may leave this machine for the bucket. */
  isTiered(queue: TopicQueue & { readonly note?: string }): boolean
  /** Whether a segment's file may contain messages of local-only topics, which must not be uploaded. */
  mayHaveLocal(segment: Segment): boolean
  /** Log offset before which records with this topic name belong to a deleted topic. */
  deletedEnd(topic: string): number
  /** A queue's retention class. Records of one class expire at about the same age, so they share segment files. */
  classOf(queue: TopicQueue): string
  /** Whether a topic was deleted, or its retention extended, after this snapshot was taken. */
  isOutdated(topic: string): boolean
}
