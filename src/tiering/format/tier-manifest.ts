// The content of a bucket (docs/internals/tiering.md#format).
import type { LogMark, SavedLog } from '../../backup/manifest.ts'
import type { TableCut } from '../../broker/tables/tier/tier-state.ts'
import type { ManifestEntry, Manifest as SegmentList } from '../../store/segments/manifest.ts'

/** Increases with each change that an earlier version would misread. */
export const TIER_FORMAT = 2
export const MANIFESTS = 'manifests/'
export const OBJECTS = 'objects/'

/** The one with the highest number names all that is valid. */
export interface TierManifest {
  readonly number: number
  readonly brokerName: string
  readonly storeId: string
  /** The stores from which operators have taken the bucket. */
  readonly formerIds: readonly string[]
  /** Increases with each claim. */
  readonly epoch: number
  /** See `Owner`. */
  readonly owner: string
  /** Key of the list of `HistoryEntry`. */
  readonly history?: string | undefined
  /** Start of the owner's log when that list was current. */
  readonly sortedEnd: number
  readonly snapshot?: Snapshot | undefined
}

/** A segment that brokers need not keep. No two have the same offset of a queue. */
export interface HistoryEntry extends ManifestEntry {
  readonly object: string
}

/** A store as a kill could have left it. */
export interface Snapshot {
  /** Wall clock time of the cut. */
  readonly atMs: number
  /** For operators. Its end shows a shard or a member of `--replicas`. */
  readonly rootDir: string
  readonly isRaftMember: boolean
  /** Whether a later owner has continued the log from before its end. */
  readonly isOutdated?: boolean
  /** Without it, the objects of its files can have password hashes, and no later snapshot uses them. */
  readonly hidesHashes?: boolean
  /** Undefined in a Raft group, and in older buckets. */
  readonly cut?: TableCut | undefined
  /** The local topics whose messages it lacks. */
  readonly withheld?: readonly string[] | undefined
  readonly log: ArchivedLog
  readonly files: readonly ArchivedFile[]
  /** Key of its `SnapshotBase`. */
  readonly base: string
}

export interface ArchivedLog extends Pick<SavedLog, 'end' | 'fileBytes' | 'files' | 'shape'> {
  /** Ascending. Each is within one file, and can end within a record. */
  readonly pieces: readonly LogPiece[]
  /** The last bytes. Undefined if the log is empty. */
  readonly tail?: LogMark | undefined
}

/** A whole object. */
export interface StoredObject {
  readonly key: string
  readonly bytes: number
  /** Unsigned CRC-32. */
  readonly crc: number
}

export interface LogPiece extends StoredObject {
  readonly from: number
  /** Set if it can differ from the log: the local topics whose messages it lacks. */
  readonly withheld?: readonly string[]
}

/** A table, a journal or another file besides messages. */
export interface ArchivedFile {
  /** Below the folder of the store. */
  readonly path: string
  readonly bytes: number
  readonly sha256: string
  readonly extents: readonly Extent[]
  /** See `hidingHashes`. */
  readonly hasHiddenHashes?: true
}

export type Extent = readonly [key: string, at: number, bytes: number]

/** The large part of a snapshot, which changes only with the segments. */
export interface SnapshotBase extends Pick<SavedLog, 'deletedTopics' | 'queueStarts'> {
  /** Undefined if the store has never sorted. */
  readonly segments?: SegmentList | undefined
  /** The copies of the segments without an `object`, by name. A restore downloads them. */
  readonly copies: Readonly<Record<string, SegmentCopy>>
  /** The names of the stand-ins among them, by the segment that they replace. Only the next owner reads this. */
  readonly standIns?: Readonly<Record<string, SavedStandIn>> | undefined
}

export interface SavedStandIn {
  readonly names: readonly string[]
  readonly withheld: readonly string[]
}

export interface SegmentCopy extends StoredObject {
  /** False if the segment was damaged in the store. */
  readonly isIntact: boolean
}

/** A manifest with its lists. */
export interface Published {
  readonly manifest: TierManifest
  readonly history: readonly HistoryEntry[]
  /** Undefined without a snapshot, or if it was not read. */
  readonly base?: SnapshotBase | undefined
}

export type ObjectKind = 'segment' | 'volume' | 'log' | 'files' | 'list' | 'probe'

/** Stored as its field `format`. It is the lowest one that fits, so that older programs read what they can. */
export function formatOf({ snapshot }: TierManifest): number {
  return snapshot?.files.some(({ hasHiddenHashes }) => hasHiddenHashes) ? TIER_FORMAT : 1
}

export function manifestKeyOf(number: number): string {
  return MANIFESTS + String(number).padStart(16, '0')
}

/** Undefined for another key. */
export function numberOf(key: string): number | undefined {
  return /^manifests\/\d{16}$/.test(key) ? Number(key.slice(MANIFESTS.length)) : undefined
}

/** @param unique 16 hexadecimal digits */
export function objectKeyOf(epoch: number, kind: ObjectKind, unique: string): string {
  return `${OBJECTS}${String(epoch).padStart(8, '0')}-${kind}-${unique}`
}

/** Undefined for a key that TernMQ has not written. */
export function epochOf(key: string): number | undefined {
  const digits = /^objects\/(\d{8})-[a-z]+-[0-9a-f]{16}$/.exec(key)?.[1]
  return digits === undefined ? undefined : Number(digits)
}

/** The objects that a manifest names. It also needs `MemberKeys`. */
export function keysOf({ base, history, manifest }: Published): Set<string> {
  const { snapshot } = manifest
  const keys = [
    [manifest.history, snapshot?.base],
    [...history, ...(base?.segments?.segments ?? [])].map(({ object }) => object),
    [...Object.values(base?.copies ?? {}), ...(snapshot?.log.pieces ?? [])].map(({ key }) => key),
    snapshot?.files.flatMap(({ extents }) => extents.map(([key]) => key)) ?? [],
  ]
  return new Set(keys.flat().filter((key) => key !== undefined))
}
