import type { BackupSettings } from '../../backup/backup-settings.ts'
import { sourcesOf } from '../../backup/store-layout.ts'
import { errnoOf } from '../../base/errors.ts'
import type { Disk } from '../../base/host.ts'
import { readOrEmptyIfDamaged } from '../../base/twin.ts'
import { firstFew } from '../../base/written/first-few.ts'
import { decodeJsonFrame } from '../../store/segments/json-frame.ts'
import { type ManifestEntry, segmentOf } from '../../store/segments/manifest.ts'
import type { SegmentDirectory } from '../../store/segments/segment-directory.ts'
import { directoryCopyPath } from '../../store/segments/segment-files.ts'
import { rangeText } from './layout-faults.ts'

/** Returns a function that lists a lost segment's queue ranges, from a local copy of its table of contents. */
export function describeFromStores(
  disk: Disk,
  config: BackupSettings,
): (entry: ManifestEntry) => string | undefined {
  let rootDirs: string[] | undefined
  return (entry) => {
    try {
      rootDirs ??= sourcesOf(disk, config).map(({ settings }) => settings.rootDir)
      const [directory] = rootDirs.flatMap(
        (dir) =>
          decodeJsonFrame<SegmentDirectory>(readOrEmptyIfDamaged(disk, directoryCopyPath(dir, entry.name))) ??
          [],
      )
      return directory && firstFew(segmentOf(entry, directory, () => false).named.map(rangeText)).join(', ')
    } catch (error) {
      if (errnoOf(error) !== 'EACCES') throw error
      return 'the user of the broker can see which'
    }
  }
}
