import type { DiskSpace } from '../../base/host.ts'
import type { RetentionSettings } from '../store-settings.ts'
import { pressureOf } from './reclaim-plan.ts'
import { FREE_BYTES_MIN } from './retention-plan.ts'

/** The log rolls over early when free space falls below this multiple of its newest file, which can then be freed. */
const EARLY_ROLL_FACTOR = 3

/** While messages are refused, the log rolls over early if its newest file holds this fraction of the disk. */
const EARLY_ROLL_DISK_FRACTION = 1 / 200

/** Minimum disk space for moving a log file into segments, which also writes a checkpoint and a manifest. */
const SORT_BYTES_MIN = 128 * 1024

export interface LogState {
  readonly space: DiskSpace
  readonly fileBytes: number
  readonly fileCount: number
  /** Total size of the records in the newest log file. */
  readonly newestBytes: number
  /** Total size of the records in the newest log file that are known to be no longer needed. */
  readonly deadBytes: number
  readonly isRefusing: boolean
}

/**
 * Ensures that a store that deletes nothing for space can still free it. Only the oldest log file can be freed, never the newest,
 * and sorting needs space for the records that stay. If the space above the limit is too small for that, the log is
 * sorted before the disk is full. Segments are small, and can be freed in any order.
 */
export function planEarlySort(
  state: LogState,
  settings: RetentionSettings,
): { sorts: boolean; endsFile: boolean } {
  const { deadBytes, fileBytes, fileCount, isRefusing, newestBytes, space } = state
  const { freeBytes, totalBytes } = space
  const spareBytes = totalBytes * (1 - settings.warningRatio)
  const isTight = spareBytes < 2 * fileBytes && pressureOf(space, fileBytes, settings) !== 'none'
  const sorts = isTight && settings.freesDeletedTopics !== false
  const isLastChance = sorts && newestBytes > spareBytes / 2 && freeBytes < EARLY_ROLL_FACTOR * newestBytes
  const isDue = newestBytes > EARLY_ROLL_DISK_FRACTION * totalBytes && (isLastChance || isRefusing)
  // Roll over only if there is room to sort the file, because the blocks preallocated for acks stay in it.
  const keptBytes = Math.max(newestBytes - deadBytes, 0)
  const bytesMin = Math.min(2 * FREE_BYTES_MIN, SORT_BYTES_MIN + EARLY_ROLL_FACTOR * keptBytes)
  return { sorts, endsFile: isDue && fileCount === 1 && freeBytes > bytesMin }
}
