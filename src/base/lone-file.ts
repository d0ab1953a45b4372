import { dirname } from 'node:path'
import { openTemporary, temporaryPathOf } from './atomic-file.ts'
import type { Disk } from './host.ts'

/** Like `replaceFileSync`, but keeps no `.bak`, which a start would read after an operator deletes the file. */
export function replaceWithoutBackupSync(disk: Disk, path: string, content: Buffer): void {
  const file = openTemporary(disk, path, content)
  try {
    file.datasyncSync()
  } finally {
    file.closeSync()
  }
  disk.renameSync(temporaryPathOf(path), path)
  disk.syncDirSync(dirname(path))
}
