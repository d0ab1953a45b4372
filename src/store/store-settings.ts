import { MqError } from '../base/errors.ts'
import type { ChecksummedRange } from './checksums/checksummed-range.ts'
import type { IndexShape } from './index/index-file.ts'
import type { ReadLimits } from './read/read-limits.ts'

export type FlushDiskType = 'ASYNC_FLUSH' | 'SYNC_FLUSH'

/** RocketMQ's retention settings (docs/protocol/storage.md#retention). */
export interface RetentionSettings {
  readonly fileReservedHours: number
  /** Minimum retention in hours for topics that are uploaded to a bucket, if `fileReservedHours` is shorter. */
  readonly tieredHours?: number
  /** Hours of the day at which expired files are deleted. */
  readonly deleteWhen: readonly number[]
  /** Used share of the disk, 0 to 1, above which expired files are deleted at any hour. */
  readonly maxUsedRatio: number
  /** Used share of the disk above which files are deleted before they expire, oldest first. */
  readonly cleanForciblyRatio: number
  /** Whether a nearly full disk deletes unexpired messages. With `auto`, the group's feature level decides. */
  readonly isCleanForciblyEnabled: boolean | 'auto'
  /** Used share of the disk above which messages are rejected. */
  readonly warningRatio: number
  /** Whether the store may start to use segments just to free the space of a deleted topic. Default: true. */
  readonly freesDeletedTopics?: boolean
}

export interface ScrubSettings {
  /** Rate limit of the scrubber. 0 turns the scrubber off. */
  readonly bytesPerSecond: number
  /** Time from the end of one scrub pass to the start of the next. */
  readonly intervalMs: number
}

/** Settings of a store. The server builds them from the broker's settings. */
export interface StoreSettings {
  /** Folder of the whole store (storePathRootDir). */
  readonly rootDir: string
  /** Folder of the CommitLog (storePathCommitLog). */
  readonly commitLogDir: string
  /** All folders of the CommitLog if there are several. `commitLogDir` is the first of the writable ones. */
  readonly commitLogDirs?: { readonly writable: readonly string[]; readonly readOnly: readonly string[] }
  readonly commitLogFileBytes: number
  readonly consumeQueueFileBytes: number
  readonly flushDiskType: FlushDiskType
  /** With ASYNC_FLUSH: interval in which written bytes are made durable. */
  readonly flushIntervalMs: number
  /** With SYNC_FLUSH: maximum time that a response waits for the disk sync. */
  readonly syncFlushTimeoutMs: number
  /** Whether records get a CRC of all their bytes (enabledAppendPropCRC). */
  readonly appendsCrc: boolean
  /** Maximum number of bytes per turn that are written synchronously. */
  readonly syncWriteBytesMax: number
  /** Whether a start accepts log files that are missing between others, and treats their messages as lost. */
  readonly acceptsHole: boolean
  /** Whether a start accepts that the log is missing although the rest of the store shows that there was one. */
  readonly acceptsLostLog: boolean
  /** For tools: whether a start rebuilds the queues from the whole log, and keeps valid records after a torn one. */
  readonly isRebuild?: boolean
  /** Offsets of records that a rebuild treats as damaged (`StoreInspection.misplaced`). */
  readonly misplaced?: ReadonlySet<number>
  /** Log offset at which a start truncates the log. The caller must have backed up what follows. */
  readonly endsAt?: number
  /**
   * Log offset up to which a Raft group has committed the log. Recovery reads no further, unless a checkpoint is beyond
   * it. Later bytes stay in the files for `LogFollower.adopt`.
   */
  readonly committedEnd?: number | undefined
  /** The last committed log ranges, with their CRCs. A start verifies those whose block checksums a crash has lost. */
  readonly committedRanges?: readonly ChecksummedRange[]
  /** Slot and entry counts of the key index files; undefined for no key index. */
  readonly index: IndexShape | undefined
  /** The delay of each delay level, as in RocketMQ's setting `messageDelayLevel`. */
  readonly delayLevels: string
  /** Maximum number of bytes of the log's end kept in memory. */
  readonly tailBytesMax: number
  /** Maximum number of bytes of older parts of files kept in memory. */
  readonly cacheBytesMax: number
  /** Maximum number of open files. */
  readonly handlesMax: number
  readonly readLimits: ReadLimits
  readonly retention: RetentionSettings
  /** Settings of the background scrubber. Default: no scrubbing. */
  readonly scrub?: ScrubSettings
  /** The process id to write to the `abort` file, as RocketMQ does. */
  readonly processId: string
}

/** Folders of the CommitLog in which new files are created. */
export function writableLogDirs({ commitLogDir, commitLogDirs }: LogDirs): readonly string[] {
  return commitLogDirs?.writable ?? [commitLogDir]
}

/** All folders of the CommitLog. */
export function allLogDirs(place: LogDirs): readonly string[] {
  return [...writableLogDirs(place), ...(place.commitLogDirs?.readOnly ?? [])]
}

/** Folders of a log. */
export type LogDirs = Pick<StoreSettings, 'commitLogDir' | 'commitLogDirs'>

/** Folders of a store. */
export type StoreDirs = LogDirs & Pick<StoreSettings, 'rootDir'>

/** @throws MqError badSetting when sizes do not fit their formats */
export function checkStoreSettings(settings: StoreSettings): void {
  if (settings.consumeQueueFileBytes % 20 !== 0) {
    throw new MqError(
      'badSetting',
      `mappedFileSizeConsumeQueue must be a multiple of 20, got ${settings.consumeQueueFileBytes}`,
    )
  }
}

/**
 * Maximum size of the log's data that memory keeps while the disk is slow: an eighth of the
 * memory beyond 128 MiB, within bounds.
 */
export function undurableBytesOf(processBytes: number): number {
  const MIB = 1024 * 1024
  const leastBytes = Math.min(processBytes / 8, 16 * MIB)
  return Math.min(Math.max((processBytes - 128 * MIB) / 8, leastBytes), 512 * MIB)
}
