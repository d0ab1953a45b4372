import { statSync } from 'node:fs'
import { messageOf } from '../../errors.ts'
import type { KeyFiles } from '../../key-files.ts'
import { secureContextOf } from './tls-credentials.ts'
import { readWrittenFile } from './written-file.ts'

/** The certificates and keys on this machine. */
export function keyFiles(platform: string = process.platform): KeyFiles {
  return {
    read: readWrittenFile,
    stampOf,
    // Windows has access lists instead of modes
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
    // the next read of the file throws the error
    return messageOf(error)
  }
}
