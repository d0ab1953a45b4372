import type { Disk, DiskSpace } from '../../base/host.ts'
import { type GroupFeatures, keepsMessagesWhenFull } from '../../protocol/model/group-features.ts'
import { type RetentionSettings, type StoreSettings, writableLogDirs } from '../store-settings.ts'

/** Maximum number of log files deleted in one retention pass. */
const FILES_PER_PASS = 10

/** How far the used share of the disk must fall below its limit before messages are accepted again. */
const RATIO_HYSTERESIS = 0.01

/** With fewer free bytes, the disk counts as full. */
export const FREE_BYTES_MIN = 1024 * 1024

/** Space of the disk that contains a folder. */
export interface FolderSpace extends DiskSpace {
  readonly dir: string
}

/** How many of the oldest log files to delete, and why. */
export interface RetentionPlan {
  readonly count: number
  readonly reason: 'expired' | 'disk nearly full'
}

export interface FileState {
  /** Time since the last write to the log file. */
  readonly ageMs: number
  /** Whether recovery no longer needs the log file. */
  readonly mayBeDeleted: boolean
}

/**
 * Decides which log files to delete now. The newest one is always kept.
 * @param files oldest first
 */
export function planRetention(
  files: readonly FileState[],
  now: { readonly hour: number; readonly usedRatio: number },
  settings: RetentionSettings,
): RetentionPlan {
  const free = files.findIndex(({ mayBeDeleted }, index) => !mayBeDeleted || index === files.length - 1)
  const deletable = Math.min(Math.max(free, 0), FILES_PER_PASS)
  if (settings.isCleanForciblyEnabled === true && now.usedRatio > settings.cleanForciblyRatio) {
    return { count: deletable, reason: 'disk nearly full' }
  }
  const isTime = settings.deleteWhen.includes(now.hour) || now.usedRatio > settings.maxUsedRatio
  let count = 0
  const reservedMs = reservedMsOf(settings)
  while (isTime && count < deletable && (files[count]?.ageMs ?? 0) >= reservedMs) count++
  return { count, reason: 'expired' }
}

/** Whether a nearly full disk deletes messages before they expire. */
export function deletesForSpace(
  { isCleanForciblyEnabled }: RetentionSettings,
  features: GroupFeatures,
): boolean {
  return isCleanForciblyEnabled === 'auto' ? !keepsMessagesWhenFull(features) : isCleanForciblyEnabled
}

/** Time after its last write when a log file expires. */
export function reservedMsOf({ fileReservedHours }: RetentionSettings): number {
  return fileReservedHours * 3_600_000
}

export function usedRatioOf(space: DiskSpace): number {
  return space.totalBytes > 0 ? 1 - space.freeBytes / space.totalBytes : 0
}

/** Returns the free and total space of a folder's disk. @throws the disk's error */
export function spaceOf(disk: Disk, dir: string): FolderSpace {
  return { ...disk.space(dir), dir }
}

/**
 * Space of the emptiest disk for new log files: as long as one disk has room, no file is deleted
 * early.
 * @throws the disk's error
 */
export function logSpaceOf(disk: Disk, settings: StoreSettings): FolderSpace {
  const spaces = writableLogDirs(settings).map((dir) => spaceOf(disk, dir))
  return spaces.reduce((one, other) => (usedRatioOf(other) < usedRatioOf(one) ? other : one))
}

/**
 * Decides whether the disk has room for messages. Recomputed from the free space each second, so that a refusal cannot
 * stay set by mistake.
 */
export class DiskGate {
  /** Why messages are rejected; undefined while they are accepted. */
  refusal: string | undefined
  readonly #settings: RetentionSettings
  /** Folder whose disk had no space for a write; undefined once there is space again. */
  #fullDir: string | undefined

  constructor(settings: RetentionSettings) {
    this.#settings = settings
  }

  /** Whether messages are refused only because of a usage limit, although no write has failed for lack of space. */
  get isOnlyAboveLimit(): boolean {
    return this.refusal !== undefined && this.#fullDir === undefined
  }

  /** Called after a write to this folder failed for lack of space. */
  refused(dir: string): void {
    this.#fullDir = dir
    this.refusal = diskFullMessage(dir)
  }

  /**
   * @param freeBytesMin free bytes from which on a full disk accepts writes again
   * @param sortBytes free space that must remain for moving a log file's live records into segments
   */
  updateFromSpace(space: FolderSpace, freeBytesMin = FREE_BYTES_MIN, sortBytes = 0): void {
    const usedRatio = usedRatioOf(space)
    const { warningRatio } = this.#settings
    const limit = warningRatio - (this.refusal === undefined ? 0 : RATIO_HYSTERESIS)
    if (space.freeBytes >= freeBytesMin) this.#fullDir = undefined
    if (usedRatio > limit) {
      const percent = (ratio: number): string => (ratio * 100).toFixed(1)
      const rule =
        usedRatio > warningRatio ? `more than ${percent(warningRatio)}` : `must fall below ${percent(limit)}`
      this.refusal = `the disk of ${space.dir} is ${percent(usedRatio)} % full, ${rule} % (diskSpaceWarningLevelRatio)`
    } else if (space.freeBytes < sortBytes)
      this.refusal = `the disk of ${space.dir} needs its last ${Math.ceil(sortBytes / 2 ** 20)} MiB to sort the log`
    else this.refusal = this.#fullDir === undefined ? undefined : diskFullMessage(this.#fullDir)
  }
}

function diskFullMessage(dir: string): string {
  return `the disk of ${dir} is full`
}
