import { replaceFileSync } from '../../base/atomic-file.ts'
import { messageOf } from '../../base/errors.ts'
import type { Host } from '../../base/host.ts'
import { GIT_IGNORE_FILE } from '../config/server-files.ts'

/**
 * Keeps `git add .` from adding a store that a start creates in a project, with its log of 1 GiB. A folder
 * that exists before the start is the user's, and stays as it is.
 * @returns a function to call after the start
 */
export function prepareGitIgnore({ disk, log }: Host, rootDir: string): () => void {
  // the folder of a supervised broker is inside that of its supervisor
  if (process.send || disk.statSync(rootDir)) return () => undefined
  return () => {
    try {
      if (disk.statSync(rootDir)) replaceFileSync(disk, GIT_IGNORE_FILE.pathIn(rootDir), Buffer.from('*\n'))
    } catch (error) {
      log.debug({ error: messageOf(error) }, 'could not write .gitignore into the store')
    }
  }
}
