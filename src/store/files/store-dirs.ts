import { dirname } from 'node:path'
import { messageOf } from '../../base/errors.ts'
import type { Host } from '../../base/host.ts'
import { allLogDirs, type StoreDirs } from '../store-settings.ts'
import { INDEX_FOLDER, QUEUES_FOLDER } from './store-layout.ts'

/**
 * Creates the folders of a store and makes their names durable. Without the names, files in the
 * folders would be lost.
 * @param wasCleanStop whether TernMQ has stopped cleanly here; existing folders are durable then
 * @throws the disk's error
 */
export function makeStoreDirs({ disk, log }: Host, place: StoreDirs, wasCleanStop: boolean): void {
  const { rootDir } = place
  const logDirs = allLogDirs(place)
  const dirs = [`${rootDir}/ternmq`, QUEUES_FOLDER.pathIn(rootDir), INDEX_FOLDER.pathIn(rootDir), ...logDirs]
  const missing = dirs.filter((dir) => !disk.statSync(dir))
  if (missing.length === 0 && wasCleanStop) return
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
