import { dirname } from 'node:path'
import type { BackupSettings } from '../../backup/backup-settings.ts'
import { MqError } from '../../base/errors.ts'
import type { Disk } from '../../base/host.ts'
import { sizeText } from '../../base/written/amounts.ts'
import { writableLogDirs } from '../../store/store-settings.ts'

/** Estimated size of the queue and key indexes, as a fraction of the data: a snapshot has no message count. */
const INDEX_FRACTION = 0.1

/** Checks that the disk has room for the restore. @throws MqError notWritable */
export function checkSpace(disk: Disk, config: BackupSettings, restoredBytes: number): void {
  const dirs = writableLogDirs(config.storeAt(''))
  const existing = (dir: string): string =>
    disk.statSync(dir) || dirname(dir) === dir ? dir : existing(dirname(dir))
  const freeBytes = [...new Set(dirs.map(existing))].reduce((sum, dir) => sum + disk.space(dir).freeBytes, 0)
  const bytes = Math.ceil(restoredBytes * (1 + INDEX_FRACTION))
  if (bytes > freeBytes)
    throw new MqError(
      'notWritable',
      `the restore needs about ${sizeText(bytes)} in ${dirs.join(', ')}, but only ${sizeText(freeBytes)} are free. Use a larger disk. The bucket was not changed`,
    )
}
