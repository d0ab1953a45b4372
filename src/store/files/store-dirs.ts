import { dirname } from 'node:path'
import { messageOf } from '../../base/errors.ts'
import type { Disk, Host } from '../../base/host.ts'
import { allLogDirs, type StorePlace } from '../store-settings.ts'
import { hasFiles } from './file-folders.ts'

/**
 * Creates the folders of a store and makes their names durable. Without the names, files in the
 * folders would be lost.
 * @param wasCleanStop whether the last process stopped cleanly; existing folders are durable then
 * @throws the disk's error
 */
export function makeStoreDirs({ disk, log }: Host, place: StorePlace, wasCleanStop: boolean): void {
  const { rootDir } = place
  const logDirs = allLogDirs(place)
  const dirs = [`${rootDir}/ternmq`, `${rootDir}/consumequeue`, `${rootDir}/index`, ...logDirs]
  const missing = dirs.filter((dir) => !disk.statSync(dir))
  const isKnown = disk.statSync(`${rootDir}/ternmq/positions`) !== undefined
  if (missing.length === 0 && isKnown && wasCleanStop) return
  for (const dir of missing) disk.mkdirSync(dir)
  disk.syncDirSync(rootDir)
  for (const dir of new Set([rootDir, ...logDirs].map((each) => dirname(each))))
    if (dir !== rootDir) syncOuterDir({ disk, log }, dir)
}

/** Syncs a folder above the store, if this process has the permission to open it. */
export function syncOuterDir({ disk, log }: Pick<Host, 'disk' | 'log'>, dir: string): void {
  try {
    disk.syncDirSync(dir)
  } catch (error) {
    log.debug({ dir, error: messageOf(error) }, 'could not sync the folder')
  }
}

/** Whether a store has a log, or queues. */
export function hasLogOrQueues(disk: Disk, place: StorePlace): boolean {
  const isLogThere = allLogDirs(place).some((dir) => hasFiles(disk, dir))
  return isLogThere || disk.listSync(`${place.rootDir}/consumequeue`).length > 0
}
