import { renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { MqError } from '../../base/errors.ts'
import { readUserFile } from '../../base/host/real/user-file.ts'
import { shellWord } from '../../base/written/shell-word.ts'

/** @throws MqError invalidParameter if other users have access to the file, or the system's error */
export function readPrivateFile(path: string): Buffer {
  // Windows has no such bits.
  if ((statSync(path).mode & 0o077) === 0 || process.platform === 'win32') return readUserFile(path)
  throw new MqError(
    'invalidParameter',
    `${path} is for passwords, but other users have access to it. Run chmod 600 ${shellWord(path)}`,
  )
}

/** Replaces a file atomically by one that only its owner can read. No copy keeps a removed secret. */
export function writePrivateFile(path: string, content: string): void {
  const draft = `${path}.tmp`
  // The mode applies only to a new file.
  rmSync(draft, { force: true })
  writeFileSync(draft, content, { flag: 'wx', mode: 0o600, flush: true })
  renameSync(draft, path)
}
