import { createHash } from 'node:crypto'
import { MqError } from '../base/errors.ts'
import { SEAT_FILE } from '../broker/tables/tier/tier-state.ts'
import type { Manifest as SegmentList } from '../store/segments/manifest.ts'
import { isSegmentName } from '../store/segments/segment-files.ts'
import type { StoreSettings } from '../store/store-settings.ts'

/** Increases with each change of a backup's folder that an earlier version would misread. */
const BACKUP_FORMAT = 4

/** Bytes in a file of the backup. */
export interface Stored {
  readonly bytes: number
  readonly sha256: string
}

/** A file of a store besides its log. */
export interface SavedFile extends Stored {
  /** Below the folder of its store. */
  readonly path: string
  /** See `hidingHashes`. */
  readonly hasHiddenHashes?: true
}

/** A file outside of the store. */
export interface SettingFile extends Stored {
  /** The setting that names it; `configFile` for that of `-c`. */
  readonly setting: string
  /** Where it was. */
  readonly path: string
}

/** A part of a log without whole records. */
export interface Damage {
  readonly from: number
  readonly end: number
  readonly reason: string
}

/** CRC-32 of some bytes of a log, which shows whether the log still has them. */
export interface LogMark {
  readonly from: number
  readonly end: number
  readonly crc: number
}

/** Consecutive bytes of one file of a log. A piece never changes, so backups share it. */
export interface Piece extends Stored {
  readonly from: number
  /** Where the next piece begins. After a blank, that is more than `from + bytes`. */
  readonly end: number
  readonly records: number
  /** Messages of batches after their first one, which `records` does not count. Undefined without batches. */
  readonly batchedMessages?: number | undefined
  readonly damage: readonly Damage[]
  /** Its first record. Undefined without records. */
  readonly head?: LogMark | undefined
  /** Its last record, and all that follows in the piece. Undefined without records. */
  readonly tail?: LogMark | undefined
}

/** The offset of the first message that a queue has in the log, or will have. */
export type QueueStart = readonly [topic: string, queueId: number, offset: number]

/** The settings on which queues and key index depend. */
export type QueueShape = Pick<StoreSettings, 'consumeQueueFileBytes' | 'delayLevels' | 'index'>

/** A log, with what it does not show about its queues. */
export interface SavedLog {
  /** 0 if it has no file. */
  readonly fileBytes: number
  readonly files: readonly { readonly start: number; readonly modifiedMs: number }[]
  readonly end: number
  readonly pieces: readonly Piece[]
  /** See `QueueInventory.deletedTopics`. */
  readonly deletedTopics: readonly (readonly [topic: string, logEnd: number])[]
  /** Queues that do not begin at 0. */
  readonly queueStarts: readonly QueueStart[]
  readonly shape: QueueShape
}

/** A segment, or the copy of its directory. See `pathsOf`. */
export interface SegmentFile extends SavedFile {
  /** What was wrong with it in the store. */
  readonly fault?: string | undefined
}

/** The sorted records of a store. They depend on nothing after the end of the saved log. */
export interface SavedSegments {
  readonly list: SegmentList
  readonly files: readonly SegmentFile[]
}

/** The store of one broker, or the folder above those of `--shards` and `--replicas`. */
export interface SavedStore {
  /** Below `storePathRootDir`: empty, `shard-1`, `replica-0` or `shard-1/replica-0`. */
  readonly dir: string
  /** Empty if the store has none. */
  readonly brokerName: string
  /** For a member of a Raft group, the term of its last entry. */
  readonly raftTerm?: number | undefined
  /** Id of that group. A group that begins from a restore has another one, and its own terms. */
  readonly raftGroup?: string | undefined
  readonly files: readonly SavedFile[]
  /** Undefined without a broker. */
  readonly log?: SavedLog | undefined
  /** Undefined if the store has never sorted. */
  readonly segments?: SavedSegments | undefined
}

/** All that one backup consists of. */
export interface Manifest {
  readonly format: number
  /** Wall clock time at which the backup began. */
  readonly beganMs: number
  /** Settings of the broker, for operators. */
  readonly storePathRootDir: string
  readonly storePathCommitLog: string
  readonly stores: readonly SavedStore[]
  readonly settingFiles: readonly SettingFile[]
  /** Only in a bucket: where the files are that can have secrets. */
  readonly leftOut?: readonly string[]
}

/** The lowest format that has all of these stores, so that older programs restore what they can. */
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
      files.some(({ path }) => path === SEAT_FILE.path) ||
      segments?.list.segments.some(({ object }) => object !== undefined),
  )
}

export function sha256Of(bytes: Buffer): string {
  return createHash('sha256').update(bytes).digest('hex')
}

/** A line of JSON, and a line with its SHA-256. */
export function sealed(value: object): Buffer {
  const json = Buffer.from(JSON.stringify(value))
  return Buffer.concat([json, Buffer.from(`\n${sha256Of(json)}\n`)])
}

/** @returns the JSON of `sealed`; undefined if it does not match its checksum */
export function unsealed(content: Buffer): string | undefined {
  const json = content.subarray(0, Math.max(content.indexOf('\n'), 0))
  return content.toString('latin1', json.length).trim() === sha256Of(json) ? json.toString() : undefined
}

/**
 * @returns undefined if it is damaged, or if a restore would leave its folders
 * @throws MqError storeTooNew
 */
export function decodeManifest(content: Buffer, path: string): Manifest | undefined {
  const json = unsealed(content)
  if (json === undefined) return undefined
  const manifest: Manifest = JSON.parse(json)
  if (manifest.format > BACKUP_FORMAT)
    throw new MqError('storeTooNew', `${path} has format ${manifest.format}, which needs a newer TernMQ`)
  const isSafe =
    manifest.stores.every(({ dir, files }) => STORE_DIR.test(dir) && files.every(isBelow)) &&
    segmentFilesIn(manifest).every(isBelow) &&
    segmentsIn(manifest).every(({ name }) => isSegmentName(name)) &&
    manifest.settingFiles.every(({ setting }) => /^\w+$/.test(setting)) &&
    storedIn(manifest).every(({ sha256 }) => /^[0-9a-f]{64}$/.test(sha256))
  return isSafe ? manifest : undefined
}

const STORE_DIR = /^(shard-\d+|(shard-\d+\/)?replica-0)?$/

export function isBelow({ path }: Pick<SavedFile, 'path'>): boolean {
  return path.split(/[\\/]/).every((name) => name !== '' && name !== '..')
}

export function piecesIn({ stores }: Manifest): Piece[] {
  return stores.flatMap(({ log }) => log?.pieces ?? [])
}

export function segmentsIn({ stores }: Manifest): SegmentList['segments'] {
  return stores.flatMap(({ segments }) => segments?.list.segments ?? [])
}

export function segmentFilesIn({ stores }: Manifest): SegmentFile[] {
  return stores.flatMap(({ segments }) => segments?.files ?? [])
}

/** Everything that a backup needs besides its manifest. */
export function storedIn(manifest: Manifest): (Piece | SavedFile | SettingFile)[] {
  return [
    ...manifest.settingFiles,
    ...manifest.stores.flatMap(({ files }) => files),
    ...segmentFilesIn(manifest),
    ...piecesIn(manifest),
  ]
}

export function bytesIn(all: readonly Pick<Stored, 'bytes'>[]): number {
  return all.reduce((sum, { bytes }) => sum + bytes, 0)
}

export function messagesIn(pieces: readonly Piece[]): number {
  return pieces.reduce((sum, { batchedMessages = 0, records }) => sum + records + batchedMessages, 0)
}
