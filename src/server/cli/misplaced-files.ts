import { errnoOf } from '../../base/errors.ts'
import type { Disk, Host } from '../../base/host.ts'
import { QUEUES_FOLDER } from '../../store/files/store-layout.ts'
import { ASIDE_FOLDER } from '../config/server-files.ts'

/** Names of the folders of topics, of the folders of queues, and of the files in them. */
const LEVELS = [/^[%|!a-zA-Z0-9_.~-]+$/, /^\d+$/, /^\d{20}$/]

/**
 * Moves files that are in the place of a topic's or queue's folder, and folders that are in the
 * place of a queue's file, to `ternmq/aside`. A rebuild then creates the queue again. Entries that
 * cannot be read stay where they are.
 */
export function moveMisplaced({ disk, log }: Pick<Host, 'disk' | 'log'>, storeDir: string): void {
  const asideDir = ASIDE_FOLDER.pathIn(storeDir)
  const check = (dir: string, level: number): void => {
    for (const name of namesIn(disk, dir).filter((each) => LEVELS[level]?.test(each))) {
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

/** Empty if the disk cannot read the folder: the start reads it too, and reports the error. */
function namesIn(disk: Disk, dir: string): string[] {
  try {
    return disk.listSync(dir)
  } catch (error) {
    if (errnoOf(error) === undefined) throw error
    return []
  }
}
