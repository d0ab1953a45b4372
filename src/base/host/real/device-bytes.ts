import fs from 'node:fs'
import { isOutOfFiles } from '../../errors.ts'
import { alignedBuffer, BLOCK_BYTES } from '../zero-tail.ts'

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
    for (let at = from - (from % BLOCK_BYTES); at < end; ) {
      const count = fs.readSync(direct, onDevice, 0, onDevice.length, at)
      if (count === 0) return true
      fs.readSync(cached, shown, 0, count, at)
      const [first, last] = [Math.max(from - at, 0), Math.min(end - at, count)]
      if (onDevice.compare(shown, first, last, first, last) !== 0) return false
      at += count
    }
    return true
  } finally {
    fs.closeSync(cached)
  }
}
