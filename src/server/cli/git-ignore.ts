import { replaceFileSync } from '../../base/atomic-file.ts'
import { messageOf } from '../../base/errors.ts'
import type { Host } from '../../base/host.ts'
import { GIT_IGNORE_FILE } from '../config/server-files.ts'

/**
 * Arranges a .gitignore for a newly created store, so that `git add .` does not add its 1 GiB log. A folder that
 * already exists is left alone.
 * @returns a function to call after the start
 */
export function prepareGitIgnore({ disk, log }: Host, rootDir: string): () => void {
  // A supervised broker needs no .gitignore, because its folder is inside its supervisor's.
  if (process.send || disk.statSync(rootDir)) return () => undefined
  return () => {
    try {
      if (disk.statSync(rootDir)) replaceFileSync(disk, GIT_IGNORE_FILE.pathIn(rootDir), Buffer.from('*\n'))
    } catch (error) {
      log.debug({ error: messageOf(error) }, 'could not write .gitignore into the store')
    }
  }
}
