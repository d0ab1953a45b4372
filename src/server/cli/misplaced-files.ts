import { errnoOf } from '../../base/errors.ts'
import type { Disk, Host } from '../../base/host.ts'
import { QUEUES_FOLDER } from '../../store/files/store-layout.ts'
import { ASIDE_FOLDER } from '../config/server-files.ts'

/** The name patterns at each depth of the queues folder: topic folders, queue folders and queue files. */
const NAME_PATTERNS_BY_DEPTH = [/^[%|!a-zA-Z0-9_.~-]+$/, /^\d+$/, /^\d{20}$/]

/**
 * Moves files found where a topic or queue folder belongs, and folders found where a queue file belongs, to
 * `ternmq/aside`. A rebuild then recreates the queue. Unreadable entries stay.
 */
export function moveMisplaced({ disk, log }: Pick<Host, 'disk' | 'log'>, storeDir: string): void {
  const asideDir = ASIDE_FOLDER.pathIn(storeDir)
  const check = (dir: string, level: number): void => {
    for (const name of namesIn(disk, dir).filter((each) => NAME_PATTERNS_BY_DEPTH[level]?.test(each))) {
      const path = `${dir}/${name}`
      const isFolder = disk.statSync(path)?.isDirectory ?? false
      if (isFolder !== level < 2) {
        let movedTo = `${asideDir}/${path.slice(storeDir.length + 1).replaceAll('/', '-')}`
        while (disk.statSync(movedTo)) movedTo += '+'
        disk.mkdirSync(asideDir)
        disk.renameSync(path, movedTo)
        log.warn({ path, movedTo }, 'moved a file or folder that was in the place of a queue')
      } else if (isFolder) check(path, level + 1)
    }
  }
  check(QUEUES_FOLDER.pathIn(storeDir), 0)
}

/** Lists a folder. Empty after a disk error, which opening the store reports later. */
function namesIn(disk: Disk, dir: string): string[] {
  try {
    return disk.listSync(dir)
  } catch (error) {
    if (errnoOf(error) === undefined) throw error
    return []
  }
}
