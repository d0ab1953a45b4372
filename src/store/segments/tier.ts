import type { ByteRange } from '../../base/bucket.ts'
import type { Feature } from '../../base/release.ts'
import type { Segment } from './run.ts'

export const TIERED: Feature = { name: 'tiered', level: 9 }

/** What a store needs of its bucket (docs/internals/tiering.md). */
export interface Tier {
  /** Whether records stay until they are uploaded. False below the feature level. */
  readonly isOn: boolean
  /** The owner of the bucket has sorted its log up to this offset. */
  readonly sortedEnd: number
  /** The bucket can still name runs of the topics that were deleted after this log offset. */
  readonly deletionsFrom: number
  /** Why the store must refuse messages. */
  readonly refusal: string | undefined
  /** Why nothing is uploaded. */
  readonly problem: string | undefined
  /** See `Bucket.get`. */
  read(object: string, range: ByteRange): Promise<Buffer | undefined>
  /** Called with what a read has found wrong at a place of an object, or without a fault after an intact read. */
  noteRead(object: string, at: number, fault?: string): void
  /** Uploads new segments before their commit, if that is possible now. Never rejects. */
  offer(segments: readonly Segment[]): Promise<void>
  /**
   * Like `offer`, for segments that replace those in the bucket.
   * @throws MqError busy
   */
  replace(segments: readonly Segment[]): Promise<void>
  /** Chooses a segment of the bucket that should be written again. @param liveBytes see `SegmentSurvey` */
  wasteful(liveBytes: ReadonlyMap<Segment, number>): Segment | undefined
  /** Called after each commit of new segments, and each deletion of a log file. */
  hurry(): void
  /**
   * Adds the segments of the bucket to this store. Do not call it in `Segments.exclusive`.
   * @throws MqError busy
   */
  catchUp(): Promise<void>
  /**
   * Continues the log and the tables of a slave from the archive.
   * @returns the new bytes of the log
   * @throws MqError refused if the archive is known to have more; else busy
   */
  fetchRest(): Promise<number>
}
