import type { Disk } from '../../../base/host.ts'
import { replaceWithoutBackupSync } from '../../../base/lone-file.ts'
import { StoreFile } from '../../../base/store-file.ts'
import { CAUGHT_UP_FILE } from './catch-up-tracker.ts'

export const LOSS_MARK_FILE = new StoreFile('ternmq/lost-messages', {
  about: 'left by a rebuild that has found damage, until a broker accepts messages',
  detectedBy: 'nothing',
  repairedFrom: 'nowhere',
  backup: 'leftOut',
})

/**
 * Leaves a marker file that says messages were lost, so that the next broker start informs the clients.
 * @throws the disk's error
 */
export function markLoss(disk: Disk, rootDir: string): void {
  disk.mkdirSync(`${rootDir}/ternmq`)
  CAUGHT_UP_FILE.deleteIn(disk, rootDir)
  replaceWithoutBackupSync(disk, LOSS_MARK_FILE.pathIn(rootDir), Buffer.alloc(0))
}
