import { errnoOf } from '../../base/errors.ts'
import type { Disk } from '../../base/host.ts'
import { StoreFile } from '../../base/store-file.ts'
import { deleteBelow } from '../files/delete-below.ts'

export const REPLACED_FOLDER = new StoreFile('ternmq/replaced/', {
  about: 'old log and segments of a replica that was too far behind, until its new copy is complete',
  detectedBy: 'nothing',
  repairedFrom: 'nowhere',
  backup: 'leftOut',
})

/**
 * Durably moves the files of a folder into another one. Those on another file system stay, because a copy could
 * fill the disk.
 * @param target a path below `rootDir`
 */
export function setAside(
  disk: Disk,
  { dir, rootDir, target }: { dir: string; rootDir: string; target: string },
): void {
  const names = disk.statSync(dir) ? disk.listSync(dir) : []
  if (names.length === 0) return
  disk.mkdirSync(target)
  for (let end = target.lastIndexOf('/'); end >= rootDir.length; end = target.lastIndexOf('/', end - 1))
    disk.syncDirSync(target.slice(0, end))
  try {
    for (const name of names)
      if (!disk.statSync(`${dir}/${name}`)?.isDirectory)
        disk.renameSync(`${dir}/${name}`, `${target}/${name}`)
  } catch (error) {
    if (errnoOf(error) !== 'EXDEV') throw error
  }
  disk.syncDirSync(target)
  // a power loss can leave both names of a file, and a rename between them does nothing
  for (const name of disk.listSync(dir))
    if (disk.statSync(`${target}/${name}`)) disk.unlinkSync(`${dir}/${name}`)
}

/** Frees the space of `REPLACED_FOLDER`. */
export function deleteReplaced(disk: Disk, rootDir: string): void {
  const dir = REPLACED_FOLDER.pathIn(rootDir)
  if (!disk.statSync(dir)) return
  deleteBelow(disk, dir)
  disk.rmdirSync(dir)
  disk.syncDirSync(`${rootDir}/ternmq`)
}
