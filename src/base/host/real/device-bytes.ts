import fs from 'node:fs'
import { errnoOf, isOutOfFiles } from '../../errors.ts'
import { alignedBuffer, BLOCK_BYTES } from '../zero-tail.ts'

/** With direct reads, Linux returns others than EIO too. */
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
    return isSame(direct, path, from, end)
  } catch (error) {
    if (isOutOfFiles(error)) throw error
    // mostly EINVAL; errors of the file itself are reported by other calls
    return true
  } finally {
    if (direct !== undefined) fs.closeSync(direct)
  }
}

function isSame(direct: number, path: string, from: number, end: number): boolean {
  const onDevice = alignedBuffer()
  const shown = Buffer.allocUnsafeSlow(onDevice.length)
  const cached = fs.openSync(path, fs.constants.O_RDONLY)
  try {
    for (let at = from - (from % BLOCK_BYTES); at < end; at += shown.length) {
      const count = readIfWhole(cached, shown, at)
      if (count === 0) return true
      // a part that is not even in the page cache cannot be saved
      if (count === undefined) continue
      // Linux can report the failed write once more, to a direct read
      if (readIfWhole(direct, onDevice, at) === undefined) return false
      const [first, last] = [Math.max(from - at, 0), Math.min(end - at, count)]
      if (onDevice.compare(shown, first, last, first, last) !== 0) return false
    }
    return true
  } finally {
    fs.closeSync(cached)
  }
}

/** @returns the number of bytes; undefined if the device reports an error */
function readIfWhole(handle: number, target: Buffer, position: number): number | undefined {
  try {
    return fs.readSync(handle, target, 0, target.length, position)
  } catch (error) {
    if (DEVICE_ERRORS.has(errnoOf(error)) || errnoOf(error) === 'ENOSPC') return undefined
    throw error
  }
}
