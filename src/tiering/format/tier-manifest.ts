// The format of the objects in a tiered storage bucket (docs/internals/formats.md#buckets).
import type { LogMark, SavedLog } from '../../backup/manifest.ts'
import type { TableSnapshotPosition } from '../../broker/tables/tier/tier-state.ts'
import type { ManifestEntry, Manifest as SegmentList } from '../../store/segments/manifest.ts'

/** Version of the bucket format. Increases with each change that an earlier release would misread. */
export const TIER_FORMAT = 2
export const MANIFESTS_PREFIX = 'manifests/'
export const OBJECTS_PREFIX = 'objects/'

/** The root document of a bucket. The manifest with the highest number lists all valid objects. */
export interface TierManifest {
  readonly number: number
  readonly brokerName: string
  readonly storeId: string
  /** Ids of the stores that had the bucket before an operator's restore or take-over. */
  readonly formerIds: readonly string[]
  /** Increases each time a new owner claims the bucket. */
  readonly epoch: number
  /** Id of the master or leader that wrote this manifest (`BucketOwner.id`). */
  readonly owner: string
  /** Key of the object with the list of history segments (`HistoryEntry`). */
  readonly history?: string | undefined
  /** Log offset up to which the owner had sorted its log into segments when it published the history. */
  readonly sortedEnd: number
  readonly snapshot?: Snapshot | undefined
}

/** A segment in the bucket that brokers may delete locally. No two entries cover the same offset of a queue. */
export interface HistoryEntry extends ManifestEntry {
  readonly object: string
}

/** A crash-consistent copy of a store: the state that killing the process could have left. */
export interface Snapshot {
  /** Wall clock time at which the snapshot was taken. */
  readonly atMs: number
  /** Path of the store's folder. Its last components show whether the store is a shard or a `--replicas` member. */
  readonly rootDir: string
  readonly isRaftMember: boolean
  /** Whether a later owner continued the log from before this snapshot's end, so that the two logs differ. */
  readonly isOutdated?: boolean
  /** Whether password hashes are encrypted. If not, later snapshots upload this snapshot's files again. */
  readonly hidesHashes?: boolean
  /** Which metadata table changes the snapshot includes. Undefined in a Raft group, and in older buckets. */
  readonly cut?: TableSnapshotPosition | undefined
  /** The local-only topics whose messages were left out of the snapshot. */
  readonly withheld?: readonly string[] | undefined
  readonly log: ArchivedLog
  readonly files: readonly ArchivedFile[]
  /** Key of the object with the snapshot's segment list and queue start offsets (`SnapshotBase`). */
  readonly base: string
}

export interface ArchivedLog extends Pick<SavedLog, 'end' | 'fileBytes' | 'files' | 'shape'> {
  /** The uploaded log ranges, in ascending order. Each is within one log file, and can end within a record. */
  readonly pieces: readonly LogPiece[]
  /** Range and checksum of the log's last bytes. Undefined if the log is empty. */
  readonly tail?: LogMark | undefined
}

/** An uploaded object, with its size and checksum. */
export interface StoredObject {
  readonly key: string
  readonly bytes: number
  /** Unsigned CRC-32. */
  readonly crc: number
}

export interface LogPiece extends StoredObject {
  readonly from: number
  /** The local-only topics whose messages were left out. Defined whenever this upload may differ from the log. */
  readonly withheld?: readonly string[]
}

/** The bucket's copy of a table, a journal or another store file that holds no messages. */
export interface ArchivedFile {
  /** Path relative to the store's folder. */
  readonly path: string
  readonly bytes: number
  readonly sha256: string
  readonly extents: readonly Extent[]
  /** Set if the file's password hashes were encrypted for the upload. */
  readonly hasHiddenHashes?: true
}

export type Extent = readonly [key: string, at: number, bytes: number]

/** The large, rarely changing part of a snapshot: its segment list, deleted topics and queue start offsets. */
export interface SnapshotBase extends Pick<SavedLog, 'deletedTopics' | 'queueStarts'> {
  /** The store's segment list. Undefined if the store has never sorted its log into segments. */
  readonly segments?: SegmentList | undefined
  /** Segments uploaded only for this snapshot, and not as long-term history, by name. A restore downloads them. */
  readonly copies: Readonly<Record<string, SegmentCopy>>
  /** Segment copies without local-only topics, by the name of the original. Lets the next owner reuse them. */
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

/** A manifest together with the lists that it refers to. */
export interface LoadedManifest {
  readonly manifest: TierManifest
  readonly history: readonly HistoryEntry[]
  /** The snapshot's segment list and queue starts. Undefined without a snapshot, or if it was not read. */
  readonly base?: SnapshotBase | undefined
}

export type ObjectKind = 'segment' | 'volume' | 'log' | 'files' | 'list' | 'probe'

/** Returns the lowest format version that fits a manifest, so that older releases can read as much as possible. */
export function formatVersionOf({ snapshot }: TierManifest): number {
  return snapshot?.files.some(({ hasHiddenHashes }) => hasHiddenHashes) ? TIER_FORMAT : 1
}

export function manifestKeyOf(number: number): string {
  return MANIFESTS_PREFIX + String(number).padStart(16, '0')
}

/** Returns the manifest number in a key; undefined if it is not a manifest's key. */
export function manifestNumberOf(key: string): number | undefined {
  return /^manifests\/\d{16}$/.test(key) ? Number(key.slice(MANIFESTS_PREFIX.length)) : undefined
}

/** Builds the key of a new object in the bucket. @param unique 16 hexadecimal digits */
export function objectKeyOf(epoch: number, kind: ObjectKind, unique: string): string {
  return `${OBJECTS_PREFIX}${String(epoch).padStart(8, '0')}-${kind}-${unique}`
}

/** Returns the owner epoch in an object's key; undefined for a key that TernMQ has not written. */
export function epochOf(key: string): number | undefined {
  const digits = /^objects\/(\d{8})-[a-z]+-[0-9a-f]{16}$/.exec(key)?.[1]
  return digits === undefined ? undefined : Number(digits)
}

/** Returns the object keys that a manifest lists directly, without those of the segments inside volumes. */
export function listedKeysOf({ base, history, manifest }: LoadedManifest): Set<string> {
  const { snapshot } = manifest
  const keys = [
    [manifest.history, snapshot?.base],
    [...history, ...(base?.segments?.segments ?? [])].map(({ object }) => object),
    [...Object.values(base?.copies ?? {}), ...(snapshot?.log.pieces ?? [])].map(({ key }) => key),
    snapshot?.files.flatMap(({ extents }) => extents.map(([key]) => key)) ?? [],
  ]
  return new Set(keys.flat().filter((key) => key !== undefined))
}
