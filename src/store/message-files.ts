import type { Disk } from '../base/host.ts'
import { hasFiles } from './files/file-folders.ts'
import { QUEUES_FOLDER } from './files/store-layout.ts'
import { segmentNamesIn } from './segments/segment-files.ts'
import { allLogDirs, type StoreDirs } from './store-settings.ts'

/** Whether a store has a log, queues or segments. */
export function hasMessageFiles(disk: Disk, place: StoreDirs): boolean {
  if (allLogDirs(place).some((dir) => hasFiles(disk, dir))) return true
  return disk.listSync(QUEUES_FOLDER.pathIn(place.rootDir)).length > 0 || segmentNamesIn(disk, place).size > 0
}
