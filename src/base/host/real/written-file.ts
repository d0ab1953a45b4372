import { closeSync, openSync, readSync } from 'node:fs'
import { WRITTEN_BYTES_MAX } from '../../written/text.ts'

const CHUNK_BYTES = 64 * 1024

/**
 * Reads a file for `writtenText`. It may be a pipe. Of a log or a device that was named by mistake, only
 * enough is read to refuse it.
 * @throws the error of the system
 */
export function readWrittenFile(path: string): Buffer {
  const handle = openSync(path, 'r')
  try {
    const chunk = Buffer.allocUnsafe(CHUNK_BYTES)
    const parts: Buffer[] = []
    for (let bytes = 0; bytes <= WRITTEN_BYTES_MAX; ) {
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
