import type { Disk } from '../../base/host.ts'
import { filesIn } from '../../store/files/file-folders.ts'
import { allLogDirs } from '../../store/store-settings.ts'
import { commitLogDirsOf } from './broker-config.ts'
import type { SettingSource } from './config.ts'
import type { Config, SettingName } from './settings.ts'

const MIB = 1024 * 1024

/** File sizes for new stores on Windows. An index file takes 24 MB. */
export const WINDOWS_SIZES = {
  mappedFileSizeCommitLog: 128 * MIB,
  mappedFileSizeConsumeQueue: 600_000,
  maxHashSlotNum: 1_000_000,
  maxIndexNum: 1_000_000,
} as const satisfies Partial<Record<SettingName, number>>

/**
 * Returns smaller file sizes for Windows, where files are not sparse and the first keyed message would take 1.5 GB.
 * Empty if any size is set, or if the store was written with the usual sizes, as on Linux.
 */
export function windowsFileSizes(
  disk: Disk,
  config: Config,
  sources: ReadonlyMap<SettingName, SettingSource>,
): Partial<Config> {
  const names = Object.keys(WINDOWS_SIZES) as (keyof typeof WINDOWS_SIZES)[]
  if (names.some((name) => sources.get(name) !== 'default')) return {}
  const sizes = allLogDirs(commitLogDirsOf(config)).flatMap((dir) =>
    filesIn(disk, dir).map((name) => disk.statSync(`${dir}/${name}`)?.sizeBytes),
  )
  return sizes.includes(config.mappedFileSizeCommitLog) ? {} : WINDOWS_SIZES
}
