import { MqError } from '../base/errors.ts'
import type { Disk } from '../base/host.ts'
import { StoreFile } from '../base/store-file.ts'

export const RESTORE_MARK_FILE = new StoreFile('restore-unfinished', {
  about: 'written first and deleted last by a restore: the folders that get the log',
  detectedBy: 'nothing',
  repairedFrom: 'nowhere',
  backup: 'leftOut',
})

export const RESTORED_SETTINGS_FOLDER = new StoreFile('restored-settings/', {
  about: 'restored settings, accounts and certificates that were outside of the store',
  detectedBy: 'nothing',
  repairedFrom: 'nowhere',
  backup: 'leftOut',
})

/** Refuses a store with an unfinished restore. @throws MqError badSetting; storeUnreadable's advice would mislead */
export function refuseUnfinishedRestore(disk: Disk, rootDir: string): void {
  if (!RESTORE_MARK_FILE.existsIn(disk, rootDir)) return
  throw new MqError(
    'badSetting',
    `${rootDir} has only a part of a store, because ternmq restore has not finished there. Run it again`,
  )
}
