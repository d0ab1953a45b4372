import type { RecordScan } from '../../protocol/message/record-scan.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import type { Segment } from '../segments/run.ts'
import type { LiveOffsets } from '../sizes/live-offsets.ts'
import type { Pressure } from './reclaim-plan.ts'

/** Begins the classes of the topics that only the bucket protects. */
export const TIERED_CLASS = 'tiered'

/** Decides which records are alive. The broker implements it. */
export interface Keeper {
  /** Whether the group lets this store write segments. */
  readonly canSort: boolean
  /** Whether these may have undecided runs. If not, an `undecided` record holds its file. */
  readonly canSortUndecided: boolean
  /** Whether a setting or a start offset decides how long some records live. */
  readonly hasRules: boolean
  /** Whether some records die only by further appends, so that the disk must not fill completely. */
  readonly needsSpareSpace: boolean
  /** Applies the retention of all topics now. */
  moveStarts(): Promise<void>
  /**
   * Updates `KeepRules.liveOf`.
   * @returns false if records may be dead that the rules cannot give up yet
   * @throws the disk's error
   */
  findDead(urgency: Urgency): Promise<boolean>
  /** Compacts the queues that are due. Never rejects. @returns whether segments have changed */
  compact(round: CompactionRound): Promise<boolean>
  /** Size of the live records in the log and in segments. */
  liveBytes(): Promise<number>
  /** Returns the present rules. Later changes leave the result as it is. */
  rules(): KeepRules
  /** The topics that decide themselves how much of their uploaded history stays on the disk. */
  localLimits(): ReadonlyMap<string, LocalLimit>
  /** Resolves with true when the present rules are durable here and committed in the group; with false after a timeout. */
  whenSettled(): Promise<boolean>
  /**
   * Log offset from which on no file can be sorted now.
   * @param isUrgent whether to try all files that may have `undecided` records
   */
  heldFrom(isUrgent: boolean): Promise<number>
  /**
   * Saves what a start would otherwise read from the records before a log offset, which may leave for the bucket.
   * @returns false if it must be called again after a checkpoint
   */
  saveStateBefore(end: number): Promise<boolean>
  /** Called when runs were copied from another replica. Undecided ones can have marks that this one has never read. */
  copied(): void
  /** Whether no record of a queue before an offset is `undecided`. */
  isDecided(queue: ConsumeQueue, end: number): boolean
  /** Decides about a record that the rules keep. */
  fateOf(queue: ConsumeQueue, record: RecordScan): 'kept' | 'dropped' | 'undecided'
  /**
   * Returns a kept record in a form that needs no other one of its log file. It is valid until the next call.
   * @returns undefined if that other one is lost
   * @throws AwaitsRepair; the disk's error
   */
  completed(record: RecordScan): RecordScan | undefined
  /** Whether a start or a takeover looks for this record in the log. See `RecordTraces`. */
  isTraced(record: RecordScan, isKept: boolean): boolean
}

/** Infinity stands for no limit. */
export interface LocalLimit {
  /** Undefined: fileReservedTime. */
  readonly ms: number | undefined
  /** For each queue. */
  readonly bytes: number
}

/** `asked`: an operator wants all space that can be freed. */
export type Urgency = Pressure | 'asked'

/** What the store gives to one round of compaction. */
export interface CompactionRound {
  readonly urgency: Urgency
  /** Whether the disk has become `full` during the round. Nothing is freed until the round ends. */
  hasFilled(): boolean
  /** Hurries a checkpoint up to a confirmed log offset. @returns whether there is one */
  whenDurable(end: number): Promise<boolean>
}

/** The retention of all topics at one moment. */
export interface KeepRules {
  readonly hasProtected: boolean
  /** The first offset that is kept. */
  startOf(queue: TopicQueue): number
  /** Undefined unless records after the start die singly. */
  liveOf(queue: TopicQueue): LiveOffsets | undefined
  /** Whether the records of a topic outlive `MessageStore.expiredEnd`. */
  isProtected(topic: string): boolean
  /** Store time before which the runs of a protected topic expire; 0 if only its start offsets decide. */
  expiryOf(topic: string): number
  /** Whether the records of a queue, or of a run, may leave this machine for the bucket. */
  isTiered(queue: TopicQueue & { readonly note?: string }): boolean
  /** Whether the file of a segment can have messages that no bucket may get, also in runs that it has lost. */
  mayHaveLocal(segment: Segment): boolean
  /** Log offset before which the records of this name belong to a deleted topic. */
  deletedEnd(topic: string): number
  /** Records of one class expire at about the same age, so they share files. */
  classOf(queue: TopicQueue): string
  /** Whether a topic has been deleted since, or keeps more now. */
  isOutdated(topic: string): boolean
}
