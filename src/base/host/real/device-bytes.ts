import fs from 'node:fs'
import { errnoOf, isOutOfFiles } from '../../errors.ts'
import { alignedBuffer, BLOCK_BYTES, prefaulted } from '../zero-tail.ts'

/** Error codes that mean a device failure. Direct reads on Linux can return others than EIO. */
export const DEVICE_ERRORS: ReadonlySet<string | undefined> = new Set(['EIO', 'ENODATA', 'EILSEQ'])

/**
 * Whether the data on the device between two offsets is the same as in the page cache. A datasync
 * may have reported this wrongly. True if the file system does not support direct reads, because it
 * cannot be determined then.
 */
export function isOnDevice(path: string, from: number, end: number): boolean {
  const { O_RDONLY, O_DIRECT } = fs.constants
  // O_DIRECT is not available on every system
  if (O_DIRECT === undefined) return true
  let direct: number | undefined
  try {
    direct = fs.openSync(path, O_RDONLY | O_DIRECT)
    return matchesPageCache(direct, path, from, end)
  } catch (error) {
    if (isOutOfFiles(error)) throw error
    // Direct reads are unsupported (mostly EINVAL). Other calls report errors of the file itself.
    return true
  } finally {
    if (direct !== undefined) fs.closeSync(direct)
  }
}

function matchesPageCache(direct: number, path: string, from: number, end: number): boolean {
  const onDevice = alignedBuffer()
  const shown = Buffer.allocUnsafeSlow(onDevice.length)
  const cached = fs.openSync(path, fs.constants.O_RDONLY)
  try {
    for (let at = from - (from % BLOCK_BYTES); at < end; ) {
      const count = tryRead(cached, shown, at)
      if (count === 0) return true
      const length = Math.ceil((count ?? 1) / BLOCK_BYTES) * BLOCK_BYTES
      // Skip a block that the page cache cannot read either: there is no good copy to compare or rewrite.
      if (count !== undefined) {
        // Linux can report an earlier failed write again, as the error of this direct read.
        if (tryRead(direct, prefaulted(onDevice, length), at) === undefined) return false
        const last = Math.min(end - at, count)
        const first = Math.min(Math.max(from - at, 0), last)
        if (onDevice.compare(shown, first, last, first, last) !== 0) return false
      }
      at += length
    }
    return true
  } finally {
    fs.closeSync(cached)
  }
}

/** @returns the number of bytes; undefined if the device reports an error */
function tryRead(handle: number, target: Buffer, position: number): number | undefined {
  try {
    return fs.readSync(handle, target, 0, target.length, position)
  } catch (error) {
    // On a thin-provisioned volume, ENOSPC reports an earlier failed write.
    if (DEVICE_ERRORS.has(errnoOf(error)) || errnoOf(error) === 'ENOSPC') return undefined
    throw error
  }
}
