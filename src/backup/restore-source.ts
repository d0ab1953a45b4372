import type { Manifest as SegmentList } from '../store/segments/manifest.ts'
import type { AcceptedDamage } from './accepted-damage.ts'
import type { SavedLog } from './manifest.ts'

/** Gets bytes in order. A chunk is valid during the call. */
export type Take = (chunk: Buffer, at: number) => void

/** Bytes with a checksum. */
export interface Content {
  readonly bytes: number
  /** What their place has, according to its size. */
  readonly presence: 'whole' | 'partial' | 'missing'
  /**
   * @param take gets all bytes that there are
   * @returns what is wrong, and where; undefined if they are intact
   */
  read(take?: Take): Promise<string | undefined>
}

export interface SourceFile extends Content {
  readonly path: string
}

export interface SourcePiece extends Content {
  readonly from: number
  /** See `Piece`. */
  readonly batchedMessages?: number | undefined
}

export interface SourceLog extends Omit<SavedLog, 'pieces'> {
  readonly pieces: readonly SourcePiece[]
}

export interface SourceSegments {
  readonly list: SegmentList
  /** See `pathsOf`. */
  readonly files: readonly SourceFile[]
}

/** See `SavedStore`. */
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
  /** Number of contents to read at a time. */
  readonly streams: number
  readonly damage: AcceptedDamage
}

/** The contents with messages. */
export function bulkOf({ log, segments }: SourceStore): Content[] {
  return [...(segments?.files ?? []), ...(log?.pieces ?? [])]
}

/** @param foundBytes undefined if the file or object is missing */
export function presenceOf(foundBytes: number | undefined, bytes: number): Content['presence'] {
  if (foundBytes === undefined) return 'missing'
  return foundBytes < bytes ? 'partial' : 'whole'
}
