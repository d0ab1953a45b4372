import { readFile } from '../base/atomic-file.ts'
import { messageOf } from '../base/errors.ts'
import type { Disk, Host } from '../base/host.ts'
import { replaceWithoutBackupSync } from '../base/lone-file.ts'
import { StoreFile } from '../base/store-file.ts'

export const EXCLUSION_FILE = new StoreFile('ternmq/excluded', {
  about:
    'why this replica no longer copies its group: it has diverged, or is refused or fenced. Backups report it',
  detectedBy: 'nothing',
  repairedFrom: 'scratch',
  backup: 'leftOut',
})

/** Reads why this replica no longer copies its group, if a reason is stored. @throws the disk's error */
export function exclusionOf(disk: Disk, rootDir: string): string | undefined {
  return EXCLUSION_FILE.existsIn(disk, rootDir)
    ? readFile(disk, EXCLUSION_FILE.pathIn(rootDir))?.toString()
    : undefined
}

/**
 * Stores why this replica no longer copies its group, for tools that read only the store.
 * @param reason undefined when the replica is part of its group again
 */
export function writeExclusion(
  { disk, log }: Pick<Host, 'disk' | 'log'>,
  rootDir: string,
  reason: string | undefined,
): void {
  const path = EXCLUSION_FILE.pathIn(rootDir)
  try {
    if (exclusionOf(disk, rootDir) === reason) return
    if (reason === undefined) EXCLUSION_FILE.deleteIn(disk, rootDir)
    else replaceWithoutBackupSync(disk, path, Buffer.from(reason))
  } catch (error) {
    log.warn({ error: messageOf(error) }, `could not update ${path}`)
  }
}
