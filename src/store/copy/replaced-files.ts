import { basename, dirname } from 'node:path'
import { errnoOf } from '../../base/errors.ts'
import type { Disk } from '../../base/host.ts'
import { StoreFile } from '../../base/store-file.ts'
import { deleteBelow } from '../files/delete-below.ts'
import { LOG_FOLDER } from '../files/store-layout.ts'
import { MANIFEST_FOLDER, RUNS_FOLDER, segmentDirIn } from '../segments/segment-files.ts'
import { allLogDirs, type StoreDirs } from '../store-settings.ts'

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
  // A power loss can leave both names of a file, and a rename between them does nothing.
  for (const name of disk.listSync(dir))
    if (disk.statSync(`${target}/${name}`)?.isDirectory === false) disk.unlinkSync(`${dir}/${name}`)
}

/**
 * Durably moves all segments and their manifest into a folder, which gets the layout of a store. Those on another
 * file system move into a folder of the same name in their folder of the log.
 */
export function setSegmentsAside(disk: Disk, place: StoreDirs, folder: StoreFile): void {
  const { rootDir } = place
  const aside = folder.pathIn(rootDir)
  const moves = [
    ...allLogDirs(place).flatMap((logDir) => [
      { rootDir, dir: segmentDirIn(logDir), target: segmentDirIn(LOG_FOLDER.pathIn(aside)) },
      { rootDir: logDir, dir: segmentDirIn(logDir), target: `${logDir}/${basename(aside)}` },
    ]),
    ...[RUNS_FOLDER, MANIFEST_FOLDER].map((each) => ({
      rootDir,
      dir: each.pathIn(rootDir),
      target: each.pathIn(aside),
    })),
  ]
  for (const move of moves) {
    setAside(disk, move)
    if (disk.statSync(move.dir)) disk.syncDirSync(move.dir)
  }
}

/** Deletes the old log and segments that were set aside in `REPLACED_FOLDER`. */
export function deleteReplaced(disk: Disk, place: StoreDirs): void {
  const aside = REPLACED_FOLDER.pathIn(place.rootDir)
  if (!disk.statSync(aside)) return
  for (const dir of [...allLogDirs(place).map((logDir) => `${logDir}/${basename(aside)}`), aside]) {
    if (!disk.statSync(dir)) continue
    deleteBelow(disk, dir)
    disk.rmdirSync(dir)
    disk.syncDirSync(dirname(dir))
  }
}
