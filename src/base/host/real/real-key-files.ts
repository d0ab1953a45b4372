import { statSync } from 'node:fs'
import { messageOf } from '../../errors.ts'
import type { KeyFiles } from '../../key-files.ts'
import { secureContextOf } from './tls-credentials.ts'
import { readUserFile } from './user-file.ts'

/** Returns access to the certificate and key files on this machine. */
export function keyFiles(platform: string = process.platform): KeyFiles {
  return {
    read: readUserFile,
    stampOf,
    // Windows has access control lists instead of permission bits.
    modeOf: (path) => (platform === 'win32' ? undefined : statSync(path).mode & 0o777),
    check: secureContextOf,
  }
}

function stampOf(path: string): string {
  if (path === '') return ''
  try {
    const { mtimeMs, size, ino } = statSync(path)
    return `${mtimeMs}:${size}:${ino}`
  } catch (error) {
    // Use the error text as the file's version stamp. The next read of the file reports the error.
    return messageOf(error)
  }
}
