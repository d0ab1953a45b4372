import { execFileSync } from 'node:child_process'
import { appendFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'

const PART_BYTES = 4 * 1024 * 1024

/**
 * Uses this much page cache, and frees it for the next window. A virtual machine may have returned its free memory
 * to its host. Getting it back can double the CPU time of a server that writes large messages.
 */
export function touchMemory(dir: string, bytes: number): void {
  const path = join(dir, 'touched')
  const part = Buffer.alloc(PART_BYTES)
  for (let done = 0; done < bytes; done += PART_BYTES) appendFileSync(path, part)
  rmSync(path)
}

/** Drops the files below a folder from the page cache, with GNU dd. */
export function evictFiles(dir: string): void {
  const evict = ['dd', 'if={}', 'iflag=nocache', 'count=0', 'status=none']
  execFileSync('find', [dir, '-ignore_readdir_race', '-type', 'f', '-exec', ...evict, ';'])
}
