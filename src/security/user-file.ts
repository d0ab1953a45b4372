import { replaceFileSync, temporaryOf, writeWhole } from '../base/atomic-file.ts'
import { errnoOf } from '../base/errors.ts'
import type { Disk, File } from '../base/host.ts'

/**
 * Like `replaceFileSync`, for a file that the user has put there. A symbolic link is followed. A file that
 * is mounted into a container, or is in a folder that may not be changed, can only be overwritten.
 * @param content text at whose end empty lines have no meaning
 */
export function replaceUserFileSync(disk: Disk, path: string, content: Buffer): void {
  const target = disk.realPathSync?.(path) ?? path
  try {
    replaceFileSync(disk, target, content)
  } catch (error) {
    if (!['EBUSY', 'EACCES', 'EROFS'].includes(errnoOf(error) ?? '')) throw error
    if (disk.statSync(temporaryOf(target))) disk.unlinkSync(temporaryOf(target))
    overwrite(disk.openSync(target, 'write'), content)
  }
}

/** Covers the old content in one write, so that a kill leaves no rest of it. Closes the file. */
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
