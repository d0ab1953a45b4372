import { replaceFileSync, temporaryPathOf, writeWhole } from '../base/atomic-file.ts'
import { errnoOf } from '../base/errors.ts'
import type { Disk, File } from '../base/host.ts'

/**
 * Like `replaceFileSync`, for a file that the operator provided. Follows a symbolic link. Overwrites in place if the
 * file is mounted into a container or its folder is not writable.
 * @param content text that may be padded with trailing newlines
 */
export function replaceUserFileSync(disk: Disk, path: string, content: Buffer): void {
  const target = disk.realPathSync?.(path) ?? path
  try {
    replaceFileSync(disk, target, content)
  } catch (error) {
    if (!['EBUSY', 'EACCES', 'EROFS'].includes(errnoOf(error) ?? '')) throw error
    if (disk.statSync(temporaryPathOf(target))) disk.unlinkSync(temporaryPathOf(target))
    overwrite(disk.openSync(target, 'write'), content)
  }
}

/** Overwrites a file in one write, padded to the old length, so that a kill leaves no old content. Closes the file. */
function overwrite(file: File, content: Buffer): void {
  try {
    const padding = Buffer.alloc(Math.max(0, file.sizeSync() - content.length), '\n')
    writeWhole(file, Buffer.concat([content, padding]))
    file.truncateSync(content.length)
    file.datasyncSync()
  } finally {
    file.closeSync()
  }
}
