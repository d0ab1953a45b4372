import { createHash } from 'node:crypto'
import { MqError } from '../base/errors.ts'
import { TIER_IDENTITY_FILE } from '../broker/tables/tier/tier-state.ts'
import type { Manifest as SegmentList } from '../store/segments/manifest.ts'
import { isSegmentName } from '../store/segments/segment-files.ts'
import type { StoreSettings } from '../store/store-settings.ts'

/** Backup format version. Increase it for each change that an earlier version would misread. */
const BACKUP_FORMAT = 4

/** Size and hash of one file in the backup folder. */
export interface StoredBlob {
  readonly bytes: number
  readonly sha256: string
}

/** A backed-up store file other than the log. */
export interface SavedFile extends StoredBlob {
  /** Path relative to the store folder. */
  readonly path: string
  /** Set if the password hashes in this copy are encrypted. */
  readonly hasHiddenHashes?: true
}

/** A backed-up file from outside the store, such as the settings file. */
export interface SettingFile extends StoredBlob {
  /** The setting that names the file, or `configFile` for the file given with `-c`. */
  readonly setting: string
  /** The file's original path. */
  readonly path: string
}

/** A range of a log that has no intact records. */
export interface DamagedRange {
  readonly from: number
  readonly end: number
  readonly reason: string
}

/** CRC-32 of a byte range of a log, used to check that the log still has those bytes. */
export interface LogMark {
  readonly from: number
  readonly end: number
  readonly crc: number
}

/** A copy of consecutive bytes from one log file. A piece never changes, so backups share it. */
export interface BackupLogPiece extends StoredBlob {
  readonly from: number
  /** Log offset of the next piece. After end-of-file padding, it is greater than `from + bytes`. */
  readonly end: number
  readonly records: number
  /** The extra messages in batch records, each of which `records` counts as only one. Undefined without batches. */
  readonly batchedMessages?: number | undefined
  readonly damage: readonly DamagedRange[]
  /** Position and CRC of the first record in this piece of the log. Undefined without records. */
  readonly head?: LogMark | undefined
  /** Position and CRC of the last record in this log piece, with any bytes after it. Undefined without records. */
  readonly tail?: LogMark | undefined
}

/** The offset of the first message that a queue has in the log, or will have. */
export type QueueStart = readonly [topic: string, queueId: number, offset: number]

/** The settings on which queues and key index depend. */
export type QueueLayoutSettings = Pick<StoreSettings, 'consumeQueueFileBytes' | 'delayLevels' | 'index'>

/** A backed-up log, with the queue state that cannot be rebuilt from its records. */
export interface SavedLog {
  /** Size of each log file. 0 if the log has no file. */
  readonly fileBytes: number
  readonly files: readonly { readonly start: number; readonly modifiedMs: number }[]
  readonly end: number
  readonly pieces: readonly BackupLogPiece[]
  /** Deleted topics, each with the log end at the time of its deletion. */
  readonly deletedTopics: readonly (readonly [topic: string, logEnd: number])[]
  /** The first offset of each queue that does not begin at 0. */
  readonly queueStarts: readonly QueueStart[]
  readonly shape: QueueLayoutSettings
}

/** A backed-up segment, or the copy of a segment's directory. */
export interface SegmentFile extends SavedFile {
  /** The damage that the file already had in the store. */
  readonly fault?: string | undefined
}

/** A store's backed-up segments. They refer to no record after the end of the backed-up log. */
export interface SavedSegments {
  readonly list: SegmentList
  readonly files: readonly SegmentFile[]
}

/** One backed-up store: that of a broker, or the parent folder of the `--shards` and `--replicas` stores. */
export interface SavedStore {
  /** Path relative to `storePathRootDir`: empty, `shard-1`, `replica-0` or `shard-1/replica-0`. */
  readonly dir: string
  /** Empty if the store has no broker name. */
  readonly brokerName: string
  /** For a member of a Raft group, the term of its last entry. */
  readonly raftTerm?: number | undefined
  /** Id of the member's Raft group. A restored group gets a new id, so terms are comparable only within one id. */
  readonly raftGroup?: string | undefined
  readonly files: readonly SavedFile[]
  /** Undefined if the folder holds no broker's store. */
  readonly log?: SavedLog | undefined
  /** Undefined if the store has never sorted its log into segments. */
  readonly segments?: SavedSegments | undefined
}

/** Lists everything that belongs to one backup. */
export interface Manifest {
  readonly format: number
  /** Wall clock time at which the backup began. */
  readonly beganMs: number
  /** The broker's path settings, recorded as information for operators. */
  readonly storePathRootDir: string
  readonly storePathCommitLog: string
  readonly stores: readonly SavedStore[]
  readonly settingFiles: readonly SettingFile[]
  /** Only for a backup to a bucket: paths of the files that were left out because they can contain secrets. */
  readonly leftOut?: readonly string[]
}

/** Returns the lowest backup format that can hold these stores, so that older versions can restore them. */
export function formatOf(stores: readonly SavedStore[], hasSecrets: boolean): number {
  const isNew = ({ log, segments }: SavedStore): boolean =>
    segments !== undefined || (log?.pieces ?? []).some(({ batchedMessages }) => batchedMessages !== undefined)
  if (stores.some(({ files }) => files.some(({ hasHiddenHashes }) => hasHiddenHashes))) return BACKUP_FORMAT
  if (!hasSecrets || isTiered({ stores })) return 3
  return stores.some(isNew) ? 2 : 1
}

/** Whether a store uses tiered storage. */
export function isTiered({ stores }: Pick<Manifest, 'stores'>): boolean {
  return stores.some(
    ({ files, segments }) =>
      files.some(({ path }) => path === TIER_IDENTITY_FILE.path) ||
      segments?.list.segments.some(({ object }) => object !== undefined),
  )
}

export function sha256Of(bytes: Buffer): string {
  return createHash('sha256').update(bytes).digest('hex')
}

/** Encodes a value as a line of JSON, followed by a line with its SHA-256. */
export function encodeWithChecksum(value: object): Buffer {
  const json = Buffer.from(JSON.stringify(value))
  return Buffer.concat([json, Buffer.from(`\n${sha256Of(json)}\n`)])
}

/** Returns the JSON line of a file that ends with its SHA-256. Undefined if the checksum does not match. */
export function verifiedJsonOf(content: Buffer): string | undefined {
  const json = content.subarray(0, Math.max(content.indexOf('\n'), 0))
  return content.toString('latin1', json.length).trim() === sha256Of(json) ? json.toString() : undefined
}

/**
 * @returns undefined if the manifest is damaged, or has paths that lead outside the restore's folders
 * @throws MqError storeTooNew
 */
export function decodeManifest(content: Buffer, path: string): Manifest | undefined {
  const json = verifiedJsonOf(content)
  if (json === undefined) return undefined
  const manifest: Manifest = JSON.parse(json)
  if (manifest.format > BACKUP_FORMAT)
    throw new MqError('storeTooNew', `${path} has format ${manifest.format}, which needs a newer TernMQ`)
  const isSafe =
    manifest.stores.every(({ dir, files }) => STORE_DIR.test(dir) && files.every(isSafeRelativePath)) &&
    segmentFilesIn(manifest).every(isSafeRelativePath) &&
    segmentsIn(manifest).every(({ name }) => isSegmentName(name)) &&
    manifest.settingFiles.every(({ setting }) => /^\w+$/.test(setting)) &&
    blobsIn(manifest).every(({ sha256 }) => /^[0-9a-f]{64}$/.test(sha256))
  return isSafe ? manifest : undefined
}

const STORE_DIR = /^(shard-\d+|(shard-\d+\/)?replica-0)?$/

export function isSafeRelativePath({ path }: Pick<SavedFile, 'path'>): boolean {
  return path.split(/[\\/]/).every((name) => name !== '' && name !== '..')
}

export function piecesIn({ stores }: Manifest): BackupLogPiece[] {
  return stores.flatMap(({ log }) => log?.pieces ?? [])
}

export function segmentsIn({ stores }: Manifest): SegmentList['segments'] {
  return stores.flatMap(({ segments }) => segments?.list.segments ?? [])
}

export function segmentFilesIn({ stores }: Manifest): SegmentFile[] {
  return stores.flatMap(({ segments }) => segments?.files ?? [])
}

/** Returns all files and log pieces that a backup's manifest refers to. */
export function blobsIn(manifest: Manifest): (BackupLogPiece | SavedFile | SettingFile)[] {
  return [
    ...manifest.settingFiles,
    ...manifest.stores.flatMap(({ files }) => files),
    ...segmentFilesIn(manifest),
    ...piecesIn(manifest),
  ]
}

export function bytesIn(all: readonly Pick<StoredBlob, 'bytes'>[]): number {
  return all.reduce((sum, { bytes }) => sum + bytes, 0)
}

export function messagesIn(pieces: readonly BackupLogPiece[]): number {
  return pieces.reduce((sum, { batchedMessages = 0, records }) => sum + records + batchedMessages, 0)
}
