import type { Steps } from '../base/steps.ts'
import type { ConsumeQueue } from './consume-queue/consume-queue.ts'
import type { RetentionRules } from './retention/retention-rules.ts'

/** The callbacks that a store needs from the broker that runs it. A tool leaves out those that it does not need. */
export interface StoreOwner {
  /** Decides which records are kept. Default: all records expire with their log files. */
  readonly retentionRules?: RetentionRules
  readonly holders?: DiskUsageSurvey
  /** Returns the topics whose queue files every start checks one by one. Called before the recovery. */
  watchedTopics?(): Steps<ReadonlySet<string>>
  /** Runs after the recovery, before retention and other periodic work begin. */
  recovered?(): Steps
  /** Called at most once per turn for each queue that has new messages and waiting consumers. */
  arrived?(queue: ConsumeQueue): void
  /**
   * Called for each record with a `PRODUCER_MARK` that the recovery dispatches again, or that is copied from
   * another log. The record may not be in its queue yet.
   */
  marked?(queue: ConsumeQueue, queueOffset: number): void
  /** Called when a failed write has removed messages, after their producers were notified. */
  rolledBack?(): void
  /**
   * Called before log files are deleted, to keep those with messages that still wait for delivery.
   * @param isForced whether a full disk needs their space
   * @returns the log offset of the first message before `minOffset` that is still needed, or any later offset
   */
  waitingFrom?(minOffset: number, isForced: boolean): Promise<number>
  /** Called after old messages were deleted. */
  deleted?(): Promise<void>
  /** Whether another replica of the broker group has written to a bucket. */
  hasTieredGroup?(): boolean
}

/** Finds out what fills the disk. The broker implements it. */
export interface DiskUsageSurvey {
  /** Text on what fills the disk, safe to show to any client. Empty until the first `update`. */
  readonly advice: string
  /** Measures again what fills the disk. @throws the disk's error */
  update(): Promise<void>
}
