import type { Manifest as SegmentList } from '../store/segments/manifest.ts'
import type { AcceptedDamage } from './accepted-damage.ts'
import type { SavedLog } from './manifest.ts'

/** Receives chunks in order. A chunk is valid only during the call. */
export type ChunkConsumer = (chunk: Buffer, at: number) => void

/** Checksummed bytes that a restore reads, such as a file or a log piece. */
export interface SourceContent {
  readonly bytes: number
  /** Whether the source has all, some or none of the bytes, judging by the file size. */
  readonly presence: 'whole' | 'partial' | 'missing'
  /**
   * @param take receives all bytes that exist
   * @returns what is wrong, and where; undefined if the bytes are intact
   */
  read(take?: ChunkConsumer): Promise<string | undefined>
}

export interface SourceFile extends SourceContent {
  readonly path: string
}

export interface SourcePiece extends SourceContent {
  readonly from: number
  /** Number of messages beyond the first in batch records. Add it to the record count to get the message count. */
  readonly batchedMessages?: number | undefined
}

export interface SourceLog extends Omit<SavedLog, 'pieces'> {
  readonly pieces: readonly SourcePiece[]
}

export interface SourceSegments {
  readonly list: SegmentList
  /** The segment files and the copies of their directories. */
  readonly files: readonly SourceFile[]
}

/** One store to restore. Its fields match those of `SavedStore`, a store's entry in a backup. */
export interface SourceStore {
  readonly dir: string
  readonly files: readonly SourceFile[]
  readonly log?: SourceLog | undefined
  readonly segments?: SourceSegments | undefined
}

/** What a restore reads: a backup, or snapshots of tiered storage. */
export interface RestoreSource {
  readonly stores: readonly SourceStore[]
  readonly settingFiles: readonly (SourceFile & { readonly setting: string })[]
  /** Number of files to read in parallel. */
  readonly streams: number
  readonly damage: AcceptedDamage
}

/** Returns the parts of a store that hold messages: log pieces and segments. */
export function messageContentsOf({ log, segments }: SourceStore): SourceContent[] {
  return [...(segments?.files ?? []), ...(log?.pieces ?? [])]
}

/** @param foundBytes undefined if the file or object is missing */
export function presenceOf(foundBytes: number | undefined, bytes: number): SourceContent['presence'] {
  if (foundBytes === undefined) return 'missing'
  return foundBytes < bytes ? 'partial' : 'whole'
}
