import type { DiskSpace } from '../../base/host.ts'
import type { RetentionSettings } from '../store-settings.ts'
import { reserveBytesOf } from './disk-watch.ts'
import { FREE_BYTES_MIN } from './retention-plan.ts'

/** How full the disk is. `filling`: garbage is freed if that is cheap. `full`: messages will be deleted or refused. */
export type DiskPressure = 'none' | 'filling' | 'full'

/**
 * The log is sorted when the store exceeds this multiple of its live bytes plus one file. It is below 2, because each
 * record in the log also has a queue entry, and the log grows between two runs.
 */
const SORT_FACTOR = 1.5

/** Segments are rewritten when the store exceeds this multiple of its live bytes. High, as rewrites are costly. */
const REWRITE_FACTOR = 2

/** Garbage in the log that justifies sorting it, as a fraction of a log file, for each level of disk pressure. */
const DEAD_FILES_MIN = { none: 1 / 2, filling: 1 / 4, full: 1 / 16 } as const

/** Fraction of dead bytes that justifies rewriting a segment, for each level of disk pressure. */
const DEAD_SHARE_MIN = { none: 1 / 2, filling: 1 / 2, full: 1 / 16 } as const

/** Bytes of the records in a segment or in the log that are still needed (live), and no longer needed (dead). */
export interface Usage {
  readonly liveBytes: number
  readonly deadBytes: number
}

export interface ReclaimState<Segment extends Usage> {
  readonly pressure: DiskPressure
  /** Size of a log file. */
  readonly fileBytes: number
  /** Total size of the log, the key index entries, and all segment files. */
  readonly storeBytes: number
  /** Total size of the messages that are still needed, without the bodiless copies (traces) kept for recovery. */
  readonly liveBytes: number
  readonly log: Usage
  readonly segments: readonly Segment[]
  /** Whether a full disk would lack the space to move the still needed records of one log file into segments. */
  readonly isTight: boolean
}

export interface ReclaimPlan<Segment> {
  /** Whether to sort the oldest log file before it expires. */
  readonly sorts: boolean
  /** The segment to rewrite, if no file is sorted. */
  readonly rewrite: Segment | undefined
}

/** Decides how to free dead bytes that share their files with live ones. */
export function planReclaim<Segment extends Usage>(state: ReclaimState<Segment>): ReclaimPlan<Segment> {
  const { fileBytes, isTight, liveBytes, pressure, segments, storeBytes } = state
  const isDue = (factor: number): boolean =>
    pressure !== 'none' || storeBytes > factor * (liveBytes + fileBytes)
  // Sort the oldest file while its live records still fit on the disk. Otherwise it blocks all later files.
  const isLastChance = isTight && pressure !== 'none'
  const sorts = isLastChance || (isDue(SORT_FACTOR) && isSortWorthwhile(state))
  let rewrite: Segment | undefined
  for (const segment of isDue(REWRITE_FACTOR) ? segments : [])
    if (deadShareOf(segment) >= (rewrite ? deadShareOf(rewrite) : DEAD_SHARE_MIN[pressure])) rewrite = segment
  return { sorts, rewrite }
}

/** Whether sorting the whole log would free enough. */
export function isSortWorthwhile({ fileBytes, log, pressure }: ReclaimState<Usage>): boolean {
  return log.deadBytes >= fileBytes * DEAD_FILES_MIN[pressure]
}

/** Computes the disk pressure. `filling` begins one log file before the lowest limit, as sorting needs that space. */
export function pressureOf(space: DiskSpace, fileBytes: number, settings: RetentionSettings): DiskPressure {
  const fullRatio = Math.min(settings.cleanForciblyRatio, settings.warningRatio)
  if (space.totalBytes === 0) return 'none'
  // On a small disk, or with high ratios, messages are refused before any ratio is reached.
  const usableBytes = space.freeBytes - FREE_BYTES_MIN - reserveBytesOf(space)
  const leftBytes = Math.min(bytesBelow(space, fullRatio), usableBytes)
  if (leftBytes < 0) return 'full'
  return Math.min(leftBytes, bytesBelow(space, settings.maxUsedRatio)) < fileBytes ? 'filling' : 'none'
}

/** Bytes that can be written until this share of a disk is used. */
export function bytesBelow({ freeBytes, totalBytes }: DiskSpace, usedRatio: number): number {
  return freeBytes - totalBytes * (1 - usedRatio)
}

function deadShareOf({ deadBytes, liveBytes }: Usage): number {
  return deadBytes > 0 ? deadBytes / (deadBytes + liveBytes) : 0
}
