import { MqError } from '../base/errors.ts'
import type { Disk } from '../base/host.ts'

/** The file that a restore writes first and deletes last. It lists the folders that get the log. */
export function restoreMarkOf(rootDir: string): string {
  return `${rootDir}/restore-unfinished`
}

/** @throws MqError badSetting, as for a store that is not empty: the advice for unreadable stores does not fit */
export function refuseUnfinishedRestore(disk: Disk, rootDir: string): void {
  if (!disk.statSync(restoreMarkOf(rootDir))) return
  throw new MqError(
    'badSetting',
    `${rootDir} has only a part of a store, because ternmq restore has not finished there. Run it again`,
  )
}
