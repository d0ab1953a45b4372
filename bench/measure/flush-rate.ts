import { closeSync, fdatasyncSync, openSync, unlinkSync, writeSync } from 'node:fs'
import { join } from 'node:path'

const BLOCK_BYTES = 4096
const DURATION_MS = 1000

/** How often per second one thread can append 4 KiB to a file in this folder and `fdatasync` it. */
export function flushesPerS(dir: string): number {
  const path = join(dir, 'flushes')
  const block = Buffer.alloc(BLOCK_BYTES, 'a')
  const file = openSync(path, 'w')
  const beganMs = performance.now()
  let count = 0
  for (; performance.now() - beganMs < DURATION_MS; count++) {
    writeSync(file, block)
    fdatasyncSync(file)
  }
  const seconds = (performance.now() - beganMs) / 1000
  closeSync(file)
  unlinkSync(path)
  return count / seconds
}
