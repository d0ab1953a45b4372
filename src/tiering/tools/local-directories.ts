import type { BackupSettings } from '../../backup/backup-settings.ts'
import { sourcesOf } from '../../backup/store-layout.ts'
import { errnoOf } from '../../base/errors.ts'
import type { Disk } from '../../base/host.ts'
import { readWorn } from '../../base/twin.ts'
import { firstFew } from '../../base/written/first-few.ts'
import { type ManifestEntry, segmentOf } from '../../store/segments/manifest.ts'
import { unsealJson } from '../../store/segments/sealed-json.ts'
import type { Directory } from '../../store/segments/segment-directory.ts'
import { runsPath } from '../../store/segments/segment-files.ts'
import { rangeText } from './layout-faults.ts'

/** Names the messages of a lost object, from the copy of its directory in a store of this machine. */
export function describeFromStores(
  disk: Disk,
  config: BackupSettings,
): (entry: ManifestEntry) => string | undefined {
  let rootDirs: string[] | undefined
  return (entry) => {
    try {
      rootDirs ??= sourcesOf(disk, config).map(({ settings }) => settings.rootDir)
      const [directory] = rootDirs.flatMap(
        (dir) => unsealJson<Directory>(readWorn(disk, runsPath(dir, entry.name))) ?? [],
      )
      return directory && firstFew(segmentOf(entry, directory, () => false).named.map(rangeText)).join(', ')
    } catch (error) {
      if (errnoOf(error) !== 'EACCES') throw error
      return 'the user of the broker can see which'
    }
  }
}
