import { closeSync, openSync, readSync } from 'node:fs'
import { USER_FILE_BYTES_MAX } from '../../written/text.ts'

const CHUNK_BYTES = 64 * 1024

/**
 * Reads a file or pipe for `decodeUserText`. If a log or a device was named by mistake, reads only enough to refuse it.
 * @throws the system's error
 */
export function readUserFile(path: string): Buffer {
  const handle = openSync(path, 'r')
  try {
    const chunk = Buffer.allocUnsafe(CHUNK_BYTES)
    const parts: Buffer[] = []
    for (let bytes = 0; bytes <= USER_FILE_BYTES_MAX; ) {
      const count = readSync(handle, chunk)
      if (count === 0) break
      parts.push(Buffer.from(chunk.subarray(0, count)))
      bytes += count
    }
    return Buffer.concat(parts)
  } finally {
    closeSync(handle)
  }
}
