import type { Disk } from '../base/host.ts'
import { FileFolders } from './files/file-folders.ts'
import { FileSequence } from './files/file-sequence.ts'
import type { HandlePool } from './files/handle-pool.ts'
import { usedRatioOf } from './retention/retention-plan.ts'
import type { StoreSettings } from './store-settings.ts'

/** The files of a store's log. New ones avoid folders whose disk is nearly full. */
export function storeLogFiles(disk: Disk, handles: HandlePool, settings: StoreSettings): FileSequence {
  const { commitLogDir: dir, commitLogDirs, commitLogFileBytes: fileBytes } = settings
  const isFull = (each: string): boolean =>
    usedRatioOf(disk.space(each)) > settings.retention.cleanForciblyRatio
  const folders = commitLogDirs && new FileFolders(commitLogDirs, isFull)
  return new FileSequence({ disk, handles, dir, fileBytes, folders })
}
