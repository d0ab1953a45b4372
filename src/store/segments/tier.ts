import type { ByteRange } from '../../base/bucket.ts'
import type { FormatFeature } from '../../base/release.ts'
import type { Segment } from './run.ts'

export const TIERED: FormatFeature = { name: 'tiered', level: 9 }

/** What a store needs of its bucket (src/tiering/README.md). */
export interface Tier {
  /** Whether tiering is active, so that records stay until they are uploaded. False below its feature level. */
  readonly isOn: boolean
  /** The replica that owns the bucket has sorted its log into segments up to this offset. */
  readonly sortedEnd: number
  /** Topic deletions after this log offset must be remembered, as the bucket's manifest may still list their runs. */
  readonly deletionsFrom: number
  /** Why tiering requires the store to refuse messages; undefined if it does not. */
  readonly refusal: string | undefined
  /** Why uploads to the bucket are not working; undefined while they are. */
  readonly problem: string | undefined
  /** Reads a byte range of an object in the bucket; undefined if the object is missing. */
  read(object: string, range: ByteRange): Promise<Buffer | undefined>
  /** Reports the result of reading an object at byte `at`: what was wrong, or no `fault` after an intact read. */
  reportRead(object: string, at: number, fault?: string): void
  /** Uploads new segments before their commit, if that is possible now. Never rejects. */
  offer(segments: readonly Segment[]): Promise<void>
  /**
   * Uploads rewritten segments that replace those in the bucket.
   * @throws MqError busy
   */
  replace(segments: readonly Segment[]): Promise<void>
  /** Chooses an uploaded segment that wastes space and should be rewritten, given each segment's live bytes. */
  wasteful(liveBytes: ReadonlyMap<Segment, number>): Segment | undefined
  /** Starts the next upload round early. Called after new segments are committed or a log file is deleted. */
  hurry(): void
  /**
   * Adds the segments of the bucket to this store. Do not call it in `Segments.exclusive`.
   * @throws MqError busy
   */
  catchUp(): Promise<void>
  /**
   * Fetches the rest of a slave's log and metadata tables from the archive in the bucket.
   * @returns the number of new log bytes
   * @throws MqError refused if the archive is known to have more; else busy
   */
  fetchRest(): Promise<number>
}
