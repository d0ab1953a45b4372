import type { DiskSpace } from '../../base/host.ts'
import type { RetentionSettings } from '../store-settings.ts'
import { pressureOf } from './reclaim-plan.ts'
import { FREE_BYTES_MIN } from './retention-plan.ts'

/** The newest file ends while this multiple of its records is free: producers continue until it is sorted. */
const END_FILE_FACTOR = 3

/** While messages are refused, the newest file ends if it has this share of the disk. */
const REFUSING_PART = 1 / 200

/** The unused rest of a file has checksums too. */
const CHECKSUMS_PART = 1 / 512

export interface LogState {
  readonly space: DiskSpace
  readonly fileBytes: number
  readonly fileCount: number
  /** Of the records in the newest file. */
  readonly newestBytes: number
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
  const { fileBytes, fileCount, isRefusing, newestBytes, space } = state
  const { freeBytes, totalBytes } = space
  const spareBytes = totalBytes * (1 - settings.warningRatio)
  const isTight = spareBytes < 2 * fileBytes && pressureOf(space, fileBytes, settings) !== 'none'
  const sorts = isTight && settings.freesDeletedTopics !== false
  const isLastChance = sorts && newestBytes > spareBytes / 2 && freeBytes < END_FILE_FACTOR * newestBytes
  const isDue = newestBytes > REFUSING_PART * totalBytes && (isLastChance || isRefusing)
  return {
    sorts,
    endsFile: isDue && fileCount === 1 && freeBytes > FREE_BYTES_MIN + CHECKSUMS_PART * fileBytes,
  }
}
